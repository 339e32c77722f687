/**
 * Writes the lines of etcd's Raft library about elections. Runbooks and diagnostic tools parse the
 * IDs and terms out of these messages, so they are part of the text instead of fields.
 */
import type { Logger } from "../../io/index.ts";
import type { RaftMember } from "../../raft/index.ts";
import { hexId } from "../../state/cluster/index.ts";

type ElectionState = Pick<RaftMember, "role" | "term" | "leader">;

export class ElectionLog {
  readonly #logger: Logger;
  readonly #id: string;
  #logged: ElectionState = { role: "follower", term: 0, leader: 0n };

  constructor(logger: Logger, memberId: bigint) {
    this.#logger = logger;
    this.#id = hexId(memberId);
  }

  /** Logs what has changed since the last call. */
  note({ role, term, leader }: ElectionState): void {
    const before = this.#logged;
    if (role === before.role && term === before.term && leader === before.leader) return;
    this.#logged = { role, term, leader };
    const id = this.#id;
    if (role !== before.role || term !== before.term) {
      const continuesElection =
        (before.role === "pre-candidate" && role === "candidate") ||
        (before.role.endsWith("candidate") && role === "leader");
      if (role !== "follower" && !continuesElection) {
        const oldTerm = role === "pre-candidate" ? term : term - 1;
        this.#write(`${id} is starting a new election at term ${oldTerm}`);
      }
      this.#write(`${id} became ${role} at term ${term}`);
    }
    if (leader === before.leader) return;
    this.#write(`raft.node: ${id} ${leaderChangeText(before.leader, leader)} at term ${term}`);
  }

  #write(message: string): void {
    this.#logger.info(message, { logger: "raft" });
  }
}

function leaderChangeText(before: bigint, after: bigint): string {
  if (before === 0n) return `elected leader ${hexId(after)}`;
  if (after === 0n) return `lost leader ${hexId(before)}`;
  return `changed leader from ${hexId(before)} to ${hexId(after)}`;
}
