/**
 * Members of a cluster and ids of removed ones, in memory. `Membership` also stores them in the
 * database.
 */
import type { Member } from "./member.ts";

export class MemberTable {
  readonly #members = new Map<bigint, Member>();
  readonly #removed = new Set<bigint>();

  /** Returns the members in the order of their ids. */
  members(): Member[] {
    return [...this.#members.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  count(): number {
    return this.#members.size;
  }

  member(id: bigint): Member | undefined {
    return this.#members.get(id);
  }

  isRemoved(id: bigint): boolean {
    return this.#removed.has(id);
  }

  /** Returns whether this is the only member, and no other was ever removed. */
  hasOnlyHad(id: bigint): boolean {
    return this.#members.size === 1 && this.#removed.size === 0 && this.#members.has(id);
  }

  /** Returns whether an id is that of a current or a removed member. */
  hasHad(id: bigint): boolean {
    return this.#members.has(id) || this.#removed.has(id);
  }

  /** Returns the ids of all removed members. No id is used again. */
  removedIds(): bigint[] {
    return [...this.#removed];
  }

  /** Adds a member, or replaces it. */
  add(member: Member): void {
    this.#members.set(member.id, member);
  }

  remove(id: bigint): void {
    this.#members.delete(id);
    this.#removed.add(id);
  }

  /**
   * Sets the name and the client URLs that a member publishes after every start. Unknown members
   * are ignored, as in etcd.
   */
  setAttributes(
    id: bigint,
    attributes: Pick<Member, "name" | "clientUrls" | "newestCommand">,
  ): void {
    const member = this.#members.get(id);
    if (member !== undefined) this.add({ ...member, ...attributes });
  }

  /** Replaces all members. In databases of etcd, a member can also be among the removed ones. */
  protected replace(members: readonly Member[], removedIds: readonly bigint[]): void {
    this.#members.clear();
    this.#removed.clear();
    for (const member of members) this.#members.set(member.id, member);
    for (const id of removedIds) this.#removed.add(id);
  }
}
