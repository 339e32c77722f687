/**
 * `move-leader`: hands leadership to another member. Only the leader accepts the request, so the
 * command finds it first.
 */
import { EtcdError, errLeaderTransferTimeout, GrpcCode } from "../../api/index.ts";
import { badArguments, type Command, parseUint64 } from "../args/index.ts";
import { warn } from "../output/index.ts";
import type { ControlContext } from "./context.ts";
import { complain, onlyWith } from "./endpoint-commands.ts";
import { type Session, withSession } from "./session.ts";

export const moveLeaderCommand: Command<ControlContext> = {
  name: "move-leader",
  usage: "<transferee-member-id>",
  short: "Transfers leadership to another member",
  async run(context, flags) {
    if (flags.words.length !== 1) badArguments("move-leader command needs 1 argument");
    const target = parseUint64(flags.words[0]!, 16);
    if ("failure" in target) return badArguments(target.failure);
    await withSession(context, flags, async (session) => {
      const { endpoint, leader } = await leaderEndpoint(session);
      const [from, to] = [leader, target.value].map((id) => id.toString(16));
      const response = await onlyWith(session, endpoint, (client) =>
        client.maintenance.moveLeader({ targetID: target.value }, session.bounded),
      ).catch((error: unknown) => {
        const advice = 'check with "endpoint health --cluster" that it is running';
        if (isTimeout(error)) warn(context.io, `member ${to} did not take over in time; ${advice}`);
        throw error;
      });
      const text = `Leadership transferred from ${from} to ${to}\n`;
      const type = "MoveLeaderResponse";
      context.io.stdout.write(session.printer.result({ type, response, text, fields: null }));
    });
  },
};

function isTimeout(error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  return (
    error.code === GrpcCode.DeadlineExceeded || error.message === errLeaderTransferTimeout.message
  );
}

/** Passes over the endpoints that fail, because a leader is often moved while another member is down. */
async function leaderEndpoint(session: Session): Promise<{ endpoint: string; leader: bigint }> {
  const { endpoints, context } = session;
  let hasResponse = false;
  for (const [index, endpoint] of endpoints.entries()) {
    try {
      const status = await onlyWith(session, endpoint, (client) =>
        client.maintenance.status({}, session.bounded),
      );
      const leader = status.header?.member_id ?? 0n;
      if (status.leader === leader) return { endpoint, leader };
      hasResponse = true;
    } catch (error) {
      if (!hasResponse && index === endpoints.length - 1) throw error;
      complain(context, `Failed to get the status of endpoint ${endpoint}`, error);
    }
  }
  return badArguments(`no leader endpoint given at [${endpoints.join(" ")}]`);
}
