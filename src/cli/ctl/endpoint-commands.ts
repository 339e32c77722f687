/** `endpoint`: health, status and hashkv, for each endpoint separately. */
import { AlarmType, EtcdError, errPermissionDenied, type StatusResponse } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { type Client, fromJson, isTokenError } from "../../client/index.ts";
import {
  boolFlag,
  type Command,
  durationText,
  ExitCode,
  ExitError,
  type FlagSet,
  int64Flag,
} from "../args/index.ts";
import type { ControlContext } from "./context.ts";
import { CATCHING_UP, isCatchingUp, memberPage } from "./member-page.ts";
import { alarmName } from "./printers/alarm-text.ts";
import { expiryWarnings } from "./printers/expiry-text.ts";
import type { EndpointHash, EndpointHealth, EndpointStatus } from "./printers/printer.ts";
import { errorText, isLostAnswer, type Session, withSession } from "./session.ts";
import { CredentialsWithheld, usableUrls } from "./tls-downgrade.ts";

const health: Command<ControlContext> = {
  name: "health",
  short: "Checks whether members can serve reads",
  async run(context, flags) {
    // The session logs in only for the member list of --cluster. Otherwise a failed login would end
    // the command, and here it is a sign of an unhealthy endpoint.
    const logsIn = flags.flag("cluster");
    await withSession(context, flags, (session) => printHealth(session, flags), { logsIn });
  },
};

async function printHealth(session: Session, flags: FlagSet): Promise<void> {
  const endpoints = await chosenEndpoints(session, flags);
  const finished: EndpointHealth[] = [];
  // Results are in the order of the answers.
  await Promise.all(
    endpoints.map(async (endpoint) => finished.push(await healthOf(session, endpoint))),
  );
  const { io } = session.context;
  const { out, errors } = session.printer.endpointHealth(finished);
  io.stdout.write(out);
  io.stderr.write(errors);
  if (finished.some((each) => each.error !== "")) {
    throw new ExitError(ExitCode.error, "unhealthy cluster");
  }
}

const status: Command<ControlContext> = {
  name: "status",
  short: "Shows the version, database size and raft state of members",
  long:
    "With --write-out=simple, prints one line for each endpoint, with these comma-separated columns:\n" +
    "endpoint, ID, version, storage version, db size, in use, percentage not in use, quota, is leader, is learner,\n" +
    "raft term, raft index, raft applied index, errors, downgrade target version, downgrade enabled.\n" +
    "Certificates that expire within 30 days are listed on standard error. The formats json and fields list " +
    "all certificates.",
  async run(context, flags) {
    const work = async (session: Session): Promise<void> => {
      const answers: EndpointStatus[] = [];
      let failed = false;
      for (const endpoint of await chosenEndpoints(session, flags)) {
        try {
          answers.push({ endpoint, status: await statusOf(session, endpoint) });
        } catch (error) {
          failed = true;
          complain(context, `Failed to get the status of endpoint ${endpoint}`, error);
        }
      }
      context.io.stdout.write(session.printer.endpointStatus(answers));
      for (const {
        endpoint,
        status: { expiries },
      } of answers) {
        context.io.stderr.write(expiryWarnings(endpoint, expiries, context.clock.wallMs()));
      }
      if (failed) throw new ExitError(ExitCode.error, null);
    };
    await withSession(context, flags, work, { mayTakeOver: true });
  },
};

/** A starting member that catches up takes no gRPC connections, but responds through the JSON gateway. */
async function statusOf(session: Session, endpoint: string): Promise<StatusResponse> {
  try {
    return await onlyWith(session, endpoint, (client) =>
      client.maintenance.status({}, session.bounded),
    );
  } catch (error) {
    if (!isLostAnswer(error) || !(await isCatchingUp(session, endpoint))) throw error;
    const request = { method: "POST", body: utf8("{}") };
    const page = await memberPage(session, endpoint, "/v3/maintenance/status", request);
    if (page.status !== 200) throw new Error(CATCHING_UP);
    return fromJson("StatusResponse", JSON.parse(page.text)) as never;
  }
}

const hashKv: Command<ControlContext> = {
  name: "hashkv",
  short: "Prints a hash of all keys and their history, for comparing members",
  flags: [int64Flag("rev", "hash up to this revision (default: latest)")],
  async run(context, flags) {
    await withSession(context, flags, async (session) => {
      const answers: EndpointHash[] = [];
      let failure: string | null = null;
      for (const endpoint of await chosenEndpoints(session, flags)) {
        try {
          const hash = await onlyWith(session, endpoint, (client) =>
            client.maintenance.hashKV({ revision: flags.number("rev") }, session.bounded),
          );
          answers.push({ endpoint, hash });
        } catch (error) {
          failure = errorText(error);
          complain(context, `Failed to get the hash of endpoint ${endpoint}`, error);
        }
      }
      context.io.stdout.write(session.printer.endpointHash(answers));
      if (failure !== null) throw new ExitError(ExitCode.error, failure);
    });
  },
};

export const endpointCommand: Command<ControlContext> = {
  name: "endpoint",
  usage: "<subcommand>",
  short: "Checks the endpoints of a cluster",
  flags: [
    { ...boolFlag("cluster", "use the endpoints of all members in the cluster"), persistent: true },
  ],
  commands: [health, status, hashKv],
};

/** Returns the endpoints of the command line; with --cluster, the client URLs of all members. */
export async function chosenEndpoints(
  session: Session,
  flags: FlagSet,
  { isOnePerMember = false } = {},
): Promise<string[]> {
  if (!flags.flag("cluster")) return [...session.endpoints];
  try {
    const answer = await session.client.cluster.memberList({ linearizable: true }, session.bounded);
    const members = answer.members.map(({ name, clientURLs }) => ({
      name,
      clientURLs: usableUrls(session.client, clientURLs),
    }));
    const all = members.flatMap((member) => member.clientURLs);
    const isOwn = (url: string): boolean => all.indexOf(url) === all.lastIndexOf(url);
    const started = members.filter(({ clientURLs }) => clientURLs.length > 0);
    const names = started
      .filter(({ clientURLs }) => !clientURLs.some(isOwn))
      .map(({ name }) => name);
    if (names.length > 0) {
      session.context.io.stderr.write(
        `Warning: the results may not cover these members, which have no client URL of their own: ` +
          `${names.join(", ")}. ` +
          "Correct their --advertise-client-urls, or list their addresses in --endpoints\n",
      );
    }
    if (!isOnePerMember) return all;
    return [...new Set(started.map(({ clientURLs }) => clientURLs.find(isOwn) ?? clientURLs[0]!))];
  } catch (error) {
    throw new ExitError(
      ExitCode.error,
      `failed to fetch endpoints from etcd cluster member list: ${errorText(error)}`,
    );
  }
}

/** Runs a call against a single endpoint. */
export async function onlyWith<T>(
  session: Session,
  endpoint: string,
  call: (client: Client) => Promise<T>,
): Promise<T> {
  const client = session.client.only(endpoint);
  try {
    await client.logIn();
    return await call(client);
  } catch (error) {
    throw lacksCredentials(client, error) ? new CredentialsWithheld(endpoint) : error;
  } finally {
    client.close();
  }
}

function lacksCredentials({ options }: Client, error: unknown): boolean {
  if (!options.withholdsCredentials?.(options.endpoints[0]!)) return false;
  return error instanceof EtcdError && isTokenError(error);
}

export function complain(context: ControlContext, what: string, error: unknown): void {
  context.io.stderr.write(`${what} (${errorText(error)})\n`);
}

async function healthOf(session: Session, endpoint: string): Promise<EndpointHealth> {
  const { clock } = session.context;
  const startedMs = clock.monotonicMs();
  let took = "";
  const error = await onlyWith(session, endpoint, async (client) => {
    const failure = await probe(client, session);
    took = durationText(clock.monotonicMs() - startedMs);
    return failure ?? (await activeAlarms(client, session));
  }).catch((cause) =>
    cause instanceof CredentialsWithheld ? publicHealth(session, endpoint) : errorText(cause),
  );
  if (took === "") took = durationText(clock.monotonicMs() - startedMs);
  return { endpoint, health: error === "", took, error };
}

/** Returns the error that `/health` reports, or "". That page checks the quorum and the alarms without credentials. */
async function publicHealth(session: Session, endpoint: string): Promise<string> {
  const { status, text } = await memberPage(session, endpoint, "/health");
  return status === 200 ? "" : text.trim() || `HTTP status ${status}`;
}

/** Returns null if the member answered. A missing permission is also an answer. */
async function probe(client: Client, session: Session): Promise<string | null> {
  try {
    await client.kv.range({ key: utf8("health") }, session.bounded);
    return null;
  } catch (error) {
    if (lacksCredentials(client, error)) throw error;
    const denied = error instanceof EtcdError && error.message === errPermissionDenied.message;
    return denied ? null : errorText(error);
  }
}

const REPORTED_ALARMS: readonly number[] = [AlarmType.NOSPACE, AlarmType.CORRUPT];

async function activeAlarms(client: Client, session: Session): Promise<string> {
  try {
    const { alarms } = await client.maintenance.alarm({}, session.bounded);
    if (alarms.length === 0) return "";
    const names = alarms.map(({ alarm }) =>
      REPORTED_ALARMS.includes(alarm) ? `${alarmName(alarm)} ` : "UNKNOWN ",
    );
    return `Active Alarm(s): ${names.join("")}`;
  } catch {
    return "Unable to fetch the alarm list";
  }
}
