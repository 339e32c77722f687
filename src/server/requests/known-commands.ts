/**
 * Refuses commands that a member of an older version could not apply, because such a member would
 * have to exit when it reads one in the log. So during a rolling upgrade only the new version's
 * features are unavailable.
 *
 * Members that are connected ask each other which commands they know. An answer is valid until the
 * other member reconnects, because it may then run another version. A disconnected member is judged
 * by the version that it published at its last start (`server/membership/publish.ts`), because
 * settings must be changeable in an emergency too. Members that never started are ignored: once a
 * new command is in use, members of older versions can no longer join (`peer/wire/hello.ts`) and
 * refuse to open the data.
 */
import { EtcdError } from "../../api/index.ts";
import type { PeerTransport } from "../../peer/index.ts";
import { hexId, type Member } from "../../state/cluster/index.ts";
import { COMMAND_NAMES, NEWEST_COMMAND, NEWEST_OLD_COMMAND } from "../../state/machine/index.ts";
import type { PeerRequests } from "./peer-requests.ts";

const QUESTION = "newest-command";
const FAILED_PRECONDITION = 9;
const UNAVAILABLE = 14;

export interface KnownCommandsParts {
  readonly transport: Pick<PeerTransport, "request" | "activeSinceMs">;
  readonly peerRequests: PeerRequests;
  readonly members: () => readonly Member[];
  /** Newest command that the stored state requires. Members that do not know it cannot join. */
  readonly neededCommand: () => number;
  readonly memberId: bigint;
  readonly timeoutMs: number;
}

export class KnownCommands {
  readonly #parts: KnownCommandsParts;
  /**
   * Newest command of each member that has answered, and the start of the connection over which it
   * did.
   */
  readonly #answers = new Map<bigint, { readonly newest: number; readonly sinceMs: number }>();

  constructor(parts: KnownCommandsParts) {
    this.#parts = parts;
    parts.peerRequests.register(QUESTION, (_from, _body, respond) => {
      respond({ status: 0, body: Uint8Array.of(NEWEST_COMMAND) });
    });
  }

  /**
   * Returns whether all members know the command. Costs nothing for commands of the first release.
   */
  isKnownToAll(kind: number): boolean {
    if (kind <= NEWEST_OLD_COMMAND || kind <= this.#parts.neededCommand()) return true;
    return this.#knowsMembers() && this.#unsure(kind).length === 0;
  }

  /** Returns whether a member is known to lack the command, and not merely yet to answer. */
  hasOlderMember(kind: number): boolean {
    return this.#unsure(kind).some(({ id }) => {
      const sinceMs = this.#parts.transport.activeSinceMs(id);
      return Number.isNaN(sinceMs) || this.#answers.get(id)?.sinceMs === sinceMs;
    });
  }

  /** Like `isKnownToAll`, but judges a member that has not responded by the version that it has published. */
  isExpectedOfAll(kind: number): boolean {
    if (this.isKnownToAll(kind)) return true;
    const isExpected = ({ clientUrls, newestCommand = 0 }: Member): boolean =>
      clientUrls.length === 0 || newestCommand >= kind;
    if (!this.#knowsMembers()) return false;
    return !this.hasOlderMember(kind) && this.#unsure(kind).every(isExpected);
  }

  /** Asks the members that may not know the command. `done` gets null if all of them do. */
  ask(
    kind: number,
    done: (problem: EtcdError | null) => void,
    timeoutMs: number = this.#parts.timeoutMs,
  ): void {
    if (!this.#knowsMembers()) {
      const message = `etcdserver: cannot check whether all members support ${COMMAND_NAMES[kind]}`;
      done(new EtcdError(UNAVAILABLE, `${message}; this member has not caught up yet`));
      return;
    }
    const { transport } = this.#parts;
    const asked = this.#unsure(kind);
    const silent = new Set<bigint>();
    let left = asked.length;
    if (left === 0) done(null);
    for (const { id } of asked) {
      transport.request(id, QUESTION, new Uint8Array(0), timeoutMs, (answer) => {
        const newest = answer?.status === 0 ? (answer.body[0] ?? 0) : NEWEST_OLD_COMMAND;
        const sinceMs = transport.activeSinceMs(id);
        if (answer !== null) this.#answers.set(id, { newest, sinceMs });
        else if (!Number.isNaN(sinceMs)) silent.add(id);
        if (--left === 0) done(this.#problem(kind, silent));
      });
    }
  }

  /** `silent` holds the members that are connected but have not responded in time. */
  #problem(kind: number, silent: ReadonlySet<bigint>): EtcdError | null {
    const unsure = this.#unsure(kind).map(({ id }) => id);
    if (unsure.length === 0) return null;
    const ids = unsure.filter((id) => !silent.has(id)).map(hexId);
    if (ids.length === 0) {
      return new EtcdError(
        UNAVAILABLE,
        `etcdserver: cannot check whether all members support ${COMMAND_NAMES[kind]}; ` +
          `the request to ${unsure.map(hexId).join(", ")} timed out`,
      );
    }
    return new EtcdError(
      FAILED_PRECONDITION,
      `etcdserver: ${COMMAND_NAMES[kind]} requires all members to run a version ` +
        `that supports it; start, upgrade or remove ${ids.join(", ")}`,
    );
  }

  /** A new member knows all the others only once it has applied its own addition. */
  #knowsMembers(): boolean {
    const { members, memberId } = this.#parts;
    return members().some(({ id }) => id === memberId);
  }

  #unsure(kind: number): Member[] {
    const { members, memberId, transport } = this.#parts;
    return members().filter(({ id, clientUrls, newestCommand }) => {
      if (id === memberId) return false;
      const answer = this.#answers.get(id);
      const sinceMs = transport.activeSinceMs(id);
      if (Number.isNaN(sinceMs)) {
        return clientUrls.length > 0 && (newestCommand ?? answer?.newest ?? 0) < kind;
      }
      return answer === undefined || answer.newest < kind || sinceMs !== answer.sinceMs;
    });
  }
}
