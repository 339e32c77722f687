/** `cluster`: shows and changes the size of a self-managed cluster. */

import type { MemberStatus } from "../../api/answers/index.ts";
import { EtcdError, type Member } from "../../api/index.ts";
import { pause } from "../../io/index.ts";
import { manualRemovalOf } from "../../self-managed/index.ts";
import { CLUSTER_SIZE, hexId } from "../../state/cluster/index.ts";
import { boolFlag, type Command, durationFlag, ExitCode, ExitError } from "../args/index.ts";
import { adviceFor } from "./command-target.ts";
import type { ControlContext } from "./context.ts";
import { quorumFinding } from "./doctor/lost-quorum.ts";
import { memberPage } from "./member-page.ts";
import { errorText, exitErrorOf, isLostAnswer, type Session, withSession } from "./session.ts";

const POLL_MS = 250;

const resizeCommand: Command<ControlContext> = {
  name: "resize",
  usage: "<size>",
  short: "Sets the number of voting members in a self-managed cluster",
  long:
    "To grow the cluster, you must also start the new members. When the cluster shrinks, it keeps the\n" +
    "members whose names sort first. Wait until the other members have been removed before you stop them.",
  wordCount: 1,
  flags: [
    boolFlag("wait", "wait until the cluster has exactly this many voting members and no learners"),
    boolFlag("wait-for-removal", "wait until the cluster has at most this many members"),
    durationFlag("wait-timeout", "maximum time to wait", "10m0s"),
  ],
  async run(context, flags) {
    const value = flags.words[0]!;
    const size = Number(value);
    const isDone = (members: readonly Member[]): boolean =>
      flags.flag("wait")
        ? members.length === size && members.every(({ isLearner }) => !isLearner)
        : members.length <= size;
    const resize = async (session: Session): Promise<void> => {
      await session.client.settings.settingSet({ name: CLUSTER_SIZE, value }, session.bounded);
      context.io.stdout.write(`The desired cluster size is ${size}.\n`);
      if (!flags.flag("wait") && !flags.flag("wait-for-removal")) return;
      await waitUntil(session, isDone, flags.number("wait-timeout"));
    };
    await withSession(context, flags, resize, { isQuiet: true });
  },
};

const statusCommand: Command<ControlContext> = {
  name: "status",
  short: "Shows the size of a self-managed cluster, and what it is doing or waiting for",
  wordCount: 0,
  async run(context, flags) {
    const show = async (session: Session): Promise<void> => {
      await logIn(session);
      const { settings } = await session.client.settings
        .settingList({}, session.bounded)
        .catch((error: unknown) => explainFailure(session, error));
      const size = settings.find(({ name }) => name === CLUSTER_SIZE)?.value;
      const head =
        size === undefined
          ? "The cluster is not self-managed."
          : `The desired cluster size is ${size}.`;
      context.io.stdout.write(`${head}\n${await describe(session, await membersOf(session))}\n`);
    };
    await withSession(context, flags, show, { logsIn: false, isQuiet: true });
  },
};

export const clusterCommand: Command<ControlContext> = {
  name: "cluster",
  short: "Shows and changes the size of a self-managed cluster",
  commands: [resizeCommand, statusCommand],
};

/** A login needs a quorum, too. If it fails for another reason, the exit code is that of every other command. */
async function logIn(session: Session): Promise<void> {
  try {
    await session.client.logIn().catch((error: unknown) => {
      if (!isLostAnswer(error)) throw error;
      return explainFailure(session, error);
    });
  } catch (error) {
    throw exitErrorOf(error, ExitCode.badConnection);
  }
}

/** Replaces the timeout of a cluster without a quorum with its cause. */
async function explainFailure(session: Session, error: unknown): Promise<never> {
  const finding = error instanceof EtcdError ? await quorumFinding(session) : null;
  if (finding === null) throw error;
  throw new ExitError(
    ExitCode.error,
    adviceFor(session.target, `${finding.what} For advice, run: cairn ctl doctor`),
  );
}

async function membersOf({ client, bounded }: Session): Promise<readonly Member[]> {
  return (await client.cluster.memberList({ linearizable: true }, bounded)).members;
}

/** Prints each new state. Errors are retried, because leadership moves and members leave meanwhile. */
async function waitUntil(
  session: Session,
  isDone: (members: readonly Member[]) => boolean,
  timeoutMs: number,
): Promise<void> {
  const { clock, io } = session.context;
  const untilMs = clock.monotonicMs() + timeoutMs;
  let shown = "";
  for (;;) {
    const members = await membersOf(session).catch((error: unknown) => {
      if (error instanceof EtcdError) return errorText(error);
      throw error;
    });
    const text = typeof members === "string" ? members : await describe(session, members);
    if (text !== shown) io.stdout.write(`${text}\n`);
    shown = text;
    if (typeof members !== "string" && isDone(members)) return;
    if (clock.monotonicMs() >= untilMs) {
      throw new ExitError(
        ExitCode.error,
        "timed out; the cluster continues to resize in the background",
      );
    }
    await pause(clock, POLL_MS);
  }
}

async function describe(session: Session, members: readonly Member[]): Promise<string> {
  const namesOf = (isLearner: boolean): string =>
    members
      .filter((member) => member.isLearner === isLearner)
      .map(({ name, ID }) => name || ID.toString(16))
      .sort()
      .join(", ");
  const learners = namesOf(true) === "" ? "" : ` Learners: ${namesOf(true)}.`;
  const activity = await activityOf(session, members);
  return `Voters: ${namesOf(false)}.${learners}${activity === "" ? "" : ` The cluster is ${activity}.`}`;
}

/** Returns "" if the cluster is idle, or if its leader cannot be reached from here. */
async function activityOf(session: Session, members: readonly Member[]): Promise<string> {
  const { client, bounded } = session;
  const leader = await client.maintenance.status({}, bounded).then(
    (status) => status.leader,
    () => 0n,
  );
  const endpoint = members.find(({ ID }) => ID === leader)?.clientURLs[0];
  if (endpoint === undefined) return "";
  const { status, text } = await memberPage(session, endpoint, "/status");
  const management = status === 200 ? (JSON.parse(text) as MemberStatus).management : undefined;
  return management?.activity ?? switchActivityOf(session, members);
}

/** A leader without --self-managed reports nothing, but the members that have switched know of a lost disk. */
async function switchActivityOf(session: Session, members: readonly Member[]): Promise<string> {
  const pages = await Promise.all(
    session.endpoints.map((endpoint) => memberPage(session, endpoint, "/status")),
  );
  const emptyIds = pages.flatMap(({ status, text }) => {
    const management = status === 200 ? (JSON.parse(text) as MemberStatus).management : undefined;
    return management?.size === null ? management.emptyMembers : [];
  });
  const lost = members.find(({ ID }) => emptyIds.includes(hexId(ID)));
  return lost === undefined
    ? ""
    : adviceFor(session.target, `waiting for ${manualRemovalOf({ id: lost.ID, name: lost.name })}`);
}
