/**
 * `member replace`: replaces a member by a new one. The new member joins as a learner, so nothing
 * depends on it until it has the data. Then it is promoted, and the old member is removed.
 *
 * The next step follows from the member list alone, so an interrupted command can simply be run
 * again. The old member is only removed for a successor that the command has seen as a learner, or
 * that has taken its name. `member add --promote` takes the same steps without an old member.
 */

import {
  type EtcdError,
  errLearnerNotReady,
  errMemberNotEnoughStarted,
  errMemberNotLearner,
  errNotSupportedForLearner,
  errTooManyLearners,
  errUnhealthy,
  type Member,
  type MemberListResponse,
} from "../../api/index.ts";
import { hexId } from "../../base/hex-id.ts";
import { printedCommand } from "../../base/printed-command.ts";
import { pause } from "../../io/index.ts";
import {
  type Command,
  durationFlag,
  ExitCode,
  ExitError,
  type FlagSet,
  stringFlag,
} from "../args/index.ts";
import type { ControlContext } from "./context.ts";
import { onlyWith } from "./endpoint-commands.ts";
import { joinVariables } from "./join-variables.ts";
import { memberId } from "./member-id.ts";
import { checkedPeerUrls, givenPeerUrls } from "./peer-urls.ts";
import { errorText, isLostAnswer, type Session, withSession } from "./session.ts";
import { CredentialsWithheld } from "./tls-downgrade.ts";

const RETRY_MS = 1000;
/** Number of endpoints that a request tries in a row, while each of them turns out to be a learner. */
const VOTER_ATTEMPTS_MAX = 8;
/** Stands for the old member if there is none. No member has this ID. */
const NO_MEMBER = 0n;

export const WAIT_FLAG = durationFlag(
  "wait",
  "maximum time to wait for the new member to start and catch up",
  "10m",
);

export type Step = "free-the-address" | "add" | "promote" | "remove" | "done" | "unknown";

/** Determines the next step from the member list. */
export function nextStep(members: readonly Member[], oldId: bigint, urls: readonly string[]): Step {
  const old = members.find((member) => member.ID === oldId);
  const successor = successorOf(members, oldId, urls);
  if (successor === undefined) {
    if (old === undefined) return "unknown";
    // Two members cannot share a URL, so the old member is removed first if the new one keeps its
    // address.
    return old.peerURLs.some((url) => urls.includes(url)) ? "free-the-address" : "add";
  }
  if (successor.isLearner) return "promote";
  return old === undefined ? "done" : "remove";
}

export const replaceCommand: Command<ControlContext> = {
  name: "replace",
  usage: "<memberID> [options]",
  short: "Replaces a member with a new one (a cairn extension)",
  long:
    "Adds a learner, prints the settings to start it with, waits until it has caught up, promotes it, and\n" +
    "removes the old member. If the old member does not respond, it is removed first. If the command is\n" +
    "interrupted, run it again with the same arguments.",
  flags: [
    stringFlag("peer-urls", "comma-separated peer URLs of the new member"),
    stringFlag("name", "name of the new member (default: name of the old one)"),
    WAIT_FLAG,
  ],
  async run(context, flags) {
    await addAndPromote(context, flags, flags.text("name"), memberId(flags));
  },
};

/** Adds a learner, promotes it when it has caught up, and removes the member `oldId` if there is one. */
export async function addAndPromote(
  context: ControlContext,
  flags: FlagSet,
  name: string,
  oldId: bigint | null,
): Promise<void> {
  const urls = checkedPeerUrls(givenPeerUrls(flags));
  const endMs = context.clock.monotonicMs() + flags.number("wait");
  await withSession(
    context,
    flags,
    async (session) => {
      const replacement = new Replacement(session, oldId, urls, name, endMs);
      while (!(await replacement.step()));
    },
    { isQuiet: true },
  );
}

class Replacement {
  readonly #session: Session;
  readonly #oldId: bigint;
  readonly #isAddition: boolean;
  readonly #urls: readonly string[];
  readonly #endMs: number;
  readonly #givenName: string;
  #name: string;
  /** The member that this run has added, and the one that it has seen as a learner. */
  #addedId = NO_MEMBER;
  #learnerId = NO_MEMBER;
  #clusterId: bigint | undefined;
  #successorUrls: readonly string[] = [];
  #lastReason = "";
  #hasRemovedFirst = false;
  #hasRemoved = false;
  #hasPrintedSettings = false;

  constructor(
    session: Session,
    oldId: bigint | null,
    urls: readonly string[],
    name: string,
    endMs: number,
  ) {
    this.#session = session;
    this.#oldId = oldId ?? NO_MEMBER;
    this.#isAddition = oldId === null;
    this.#urls = urls;
    this.#givenName = name;
    this.#name = name;
    this.#endMs = endMs;
  }

  /**
   * Takes the next step, or waits until it is possible. Returns true when nothing is left to do.
   */
  async step(): Promise<boolean> {
    try {
      return await this.#next();
    } catch (error) {
      // The request may have gone to the new member while it was starting or still a learner, or to
      // the removed member. The next one goes to another member.
      const hasChanged = this.#hasRemoved || this.#hasPrintedSettings;
      if (!isFromLearner(error) && !(hasChanged && isLostAnswer(error))) throw error;
      await this.#wait(errorText(error));
      return false;
    }
  }

  /** Also asks the successor once the old member is removed, because that may have been the only endpoint. */
  async #listMembers(): Promise<MemberListResponse> {
    const session = this.#session;
    const request = { linearizable: true, check_ID: this.#oldId };
    const list = (client: Session["client"]): Promise<MemberListResponse> =>
      client.cluster.memberList(request, session.bounded);
    try {
      const response = await askVoter(() => list(session.client));
      this.#clusterId = response.header?.cluster_id;
      return response;
    } catch (error) {
      if (!this.#hasRemoved || !isLostAnswer(error)) throw error;
      const asked = this.#successorUrls.map((url) => onlyWith(session, url, list));
      const response = await Promise.any(asked).catch(() => null);
      // An advertised URL such as localhost may lead to another cluster from here.
      if (response === null || response.header?.cluster_id !== this.#clusterId) throw error;
      return response;
    }
  }

  async #next(): Promise<boolean> {
    const { members, is_unknown_ID } = await this.#listMembers();
    // Otherwise a mistyped ID would look like a member that an earlier run has removed.
    if (is_unknown_ID === true) {
      throw new ExitError(
        ExitCode.error,
        `${hexId(this.#oldId)} is not a member, and never was one`,
      );
    }
    const old = members.find((member) => member.ID === this.#oldId);
    if (this.#name === "") this.#name = old?.name ?? "";
    const successor = successorOf(members, this.#oldId, this.#urls);
    const namesake = members.find(
      (member) => member !== successor && member !== old && member.name === this.#givenName,
    );
    const mayRefuseName = this.#isAddition || !successor?.name;
    if (mayRefuseName && this.#givenName !== "" && namesake !== undefined) {
      throw new ExitError(
        ExitCode.error,
        `member ${hexId(namesake.ID)} (${namesake.peerURLs.join(",")}) is already named ` +
          `${this.#name}; choose another name, or use "member replace" to replace that member`,
      );
    }
    if (successor !== undefined) this.#checkSuccessor(successor, old);
    this.#successorUrls = successor?.clientURLs ?? [];
    if (successor?.name === "") {
      // The output of an interrupted run may be lost.
      const knowsName = this.#isAddition || this.#name !== "";
      if (knowsName && !this.#hasPrintedSettings) this.#printSettings(successor, members);
      await this.#wait("the new member has not started");
      return false;
    }
    const next = nextStep(members, this.#oldId, this.#urls);
    const step = next === "unknown" && (this.#hasRemovedFirst || this.#isAddition) ? "add" : next;
    if (step === "done") {
      this.#say(
        this.#isAddition
          ? `The cluster has ${members.length} members, and ${successor!.name} is one of its voters`
          : `Member ${hexId(this.#oldId)} is replaced`,
      );
      return true;
    }
    try {
      if (step === "unknown") {
        throw new ExitError(ExitCode.error, unknownText(this.#session, this.#oldId, this.#urls));
      }
      if (step === "promote") await this.#promote(successor!);
      if (step === "remove") await this.#remove();
      if (step === "free-the-address") await this.#removeFirst();
      if (step === "add") await this.#add(old);
    } catch (error) {
      const { message } = error as EtcdError;
      if (message === errTooManyLearners.message) {
        throw new ExitError(ExitCode.error, tooManyLearnersText(this.#session, members));
      }
      if (!WORTH_WAITING.includes(message)) throw error;
      await this.#wait(message);
    }
    return false;
  }

  /** Throws unless the member that has the new peer URL is the work of this command, or of an interrupted run. */
  #checkSuccessor({ ID, name, peerURLs, isLearner }: Member, old: Member | undefined): void {
    if (ID === this.#addedId) return;
    const reject = (reason: string): never => {
      throw new ExitError(ExitCode.error, `the peer URL belongs to member ${hexId(ID)}, ${reason}`);
    };
    if (name !== "" && this.#name !== "" && name !== this.#name) reject(`whose name is ${name}`);
    if (this.#urls.some((url) => !peerURLs.includes(url))) {
      reject(`whose peer URLs are ${peerURLs.join(",")}`);
    }
    if (isLearner) this.#learnerId = ID;
    if (ID === this.#learnerId || old === undefined || (name !== "" && name === old.name)) return;
    reject(
      "which is already a voter. If an interrupted run of this command has added it, " +
        `finish the replacement with: ${removalCommand(this.#session, old.ID)}`,
    );
  }

  async #add(old: Member | undefined): Promise<void> {
    const { client, bounded } = this.#session;
    const request = { peerURLs: this.#urls, isLearner: true };
    const answer = await askVoter(() => client.cluster.memberAdd(request, bounded)).catch(
      async (error) => {
        // A cluster takes no new member while one is down, so a dead member is removed first.
        const isUnhealthy = (error as EtcdError).message === errUnhealthy.message;
        if (isUnhealthy && old !== undefined && !(await this.#answers(old))) return null;
        throw error;
      },
    );
    if (answer === null) return await this.#removeFirst();
    this.#addedId = answer.member!.ID;
    this.#printSettings(answer.member!, answer.members);
  }

  #printSettings({ ID }: Member, members: readonly Member[]): void {
    this.#say(`Member ${hexId(ID)} is added as a learner. Start it with an empty directory:`);
    const name = this.#name === "" ? hexId(ID) : this.#name;
    // Entries with one name describe one member, so any other member with this name is listed under its ID.
    const listed = members.map((each) =>
      each.name === name ? { ...each, name: hexId(each.ID) } : each,
    );
    this.#say(`\n${joinVariables(name, this.#urls, listed)}`);
    this.#hasPrintedSettings = true;
  }

  async #promote(learner: Member): Promise<void> {
    const { client, bounded } = this.#session;
    await askVoter(() => client.cluster.memberPromote({ ID: learner.ID }, bounded));
    this.#say(`Member ${hexId(learner.ID)} has caught up and is now a voting member`);
  }

  async #answers(member: Member): Promise<boolean> {
    const { bounded } = this.#session;
    const asked = member.clientURLs.map((url) =>
      onlyWith(this.#session, url, (client) => client.maintenance.status({}, bounded)),
    );
    return await Promise.any(asked).then(
      () => true,
      ({ errors }: AggregateError) => errors.some((error) => error instanceof CredentialsWithheld),
    );
  }

  async #removeFirst(): Promise<void> {
    await this.#remove();
    this.#hasRemovedFirst = true;
  }

  async #remove(): Promise<void> {
    const { client, bounded } = this.#session;
    await askVoter(() => client.cluster.memberRemove({ ID: this.#oldId }, bounded));
    this.#hasRemoved = true;
    this.#say(`Member ${hexId(this.#oldId)} is removed`);
  }

  async #wait(reason: string): Promise<void> {
    const { clock } = this.#session.context;
    if (clock.monotonicMs() >= this.#endMs) {
      throw new ExitError(ExitCode.error, `${reason}; run the same command again to continue`);
    }
    if (reason !== this.#lastReason) this.#say(`Waiting: ${reason}`);
    this.#lastReason = reason;
    await pause(clock, RETRY_MS);
  }

  #say(text: string): void {
    this.#session.context.io.stdout.write(`${text}\n`);
  }
}

/** Errors that disappear after a while. The command waits and reads the member list again. */
const WORTH_WAITING: readonly string[] = [
  errLearnerNotReady.message,
  errMemberNotLearner.message,
  errMemberNotEnoughStarted.message,
  errUnhealthy.message,
];

function isFromLearner(error: unknown): boolean {
  return (error as EtcdError).message === errNotSupportedForLearner.message;
}

/**
 * Repeats a request at once if a learner has rejected it. The client uses its endpoints in turn, so after
 * another request in between, the same request could reach the same learner every time.
 */
async function askVoter<Response>(request: () => Promise<Response>): Promise<Response> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await request();
    } catch (error) {
      if (!isFromLearner(error) || attempt === VOTER_ATTEMPTS_MAX) throw error;
    }
  }
}

function successorOf(
  members: readonly Member[],
  oldId: bigint,
  urls: readonly string[],
): Member | undefined {
  return members.find(
    ({ ID, peerURLs }) => ID !== oldId && peerURLs.some((url) => urls.includes(url)),
  );
}

function removalCommand({ target }: Session, id: bigint): string {
  return printedCommand(`cairn ctl member remove ${hexId(id)}`, target);
}

function tooManyLearnersText(session: Session, members: readonly Member[]): string {
  const remedies = members
    .filter((member) => member.isLearner)
    .map(
      ({ ID, name, peerURLs }) =>
        `If the learner at ${peerURLs.join(",")} (${name || "not started"}) was added by mistake, ` +
        `remove it with: ${removalCommand(session, ID)}`,
    );
  return [errTooManyLearners.message, ...remedies].join("\n");
}

function unknownText({ target }: Session, id: bigint, urls: readonly string[]): string {
  const add = `cairn ctl member add NAME --peer-urls=${urls.join(",")} --promote`;
  return (
    `${hexId(id)} is not a member, and no member has the peer URL ` +
    `${urls.join(",")}. If the old member was already removed, continue with: ${printedCommand(add, target)}`
  );
}
