/** A raft node whose leadership the test sets. Listeners are told of each change. */
import type { Entry } from "../../raft/index.ts";
import type { Leadership, NodeView } from "../replication/node-view.ts";

export class FakeNode implements NodeView {
  readonly memberId: bigint;
  readonly #listeners: ((news: Leadership) => void)[] = [];
  #term = 0;
  #leader = 0n;
  last = 0;
  committed = 0;
  /** Data of the commands in the log by index. The other entries are empty. */
  commandAt: (index: number) => Uint8Array | undefined = () => undefined;

  constructor(memberId = 1n) {
    this.memberId = memberId;
  }

  term(): number {
    return this.#term;
  }

  leader(): bigint {
    return this.#leader;
  }

  isLeader(): boolean {
    return this.#leader === this.memberId;
  }

  commit(): number {
    return this.committed;
  }

  lastIndex(): number {
    return this.last;
  }

  entriesFrom(index: number): readonly Entry[] {
    return [{ term: this.#term, index, kind: 0, data: this.commandAt(index) ?? new Uint8Array(0) }];
  }

  onLeadership(listener: (news: Leadership) => void): void {
    this.#listeners.push(listener);
  }

  /** Changes the leader without notifying the listeners yet. */
  learn(term: number, leader: bigint): void {
    this.#term = term;
    this.#leader = leader;
  }

  tell(isLeading = this.isLeader()): void {
    const news = { term: this.#term, leader: this.#leader, isLeading };
    for (const listener of this.#listeners) listener(news);
  }

  become(term: number, leader: bigint, isLeading = leader === this.memberId): void {
    this.learn(term, leader);
    this.tell(isLeading);
  }
}
