/**
 * The history that each program of a shared member wants. An idle program does not attach to the next member until its
 * next call, although it still has the store open. So each member saves the list for its successor.
 */

interface WantedHistory {
  readonly pid: number;
  readonly threadId: number;
  readonly ms: number;
}

export class WantedHistories {
  readonly #attached = new Map<object, WantedHistory>();
  /** Programs of earlier members that have not attached to this one. */
  #absent: WantedHistory[] = [];
  #save: (text: string) => void = () => {};

  /** Continues with the text that the previous member has saved. */
  restore(text: string, save: (text: string) => void): void {
    this.#absent = text.split("\n").flatMap((line) => parse(line) ?? []);
    this.#save = save;
    this.#forgetExited();
  }

  get isEmpty(): boolean {
    return this.#attached.size === 0 && this.#absent.length === 0;
  }

  /** `text` is the rest of a line `CONTROL_LINES.history`, or null if the program has left. */
  set(program: object, text: string | null): void {
    const wanted = parse(text ?? "");
    if (wanted === null) this.#attached.delete(program);
    else this.#attached.set(program, wanted);
    this.#absent = this.#absent.filter(
      ({ pid, threadId }) => pid !== wanted?.pid || threadId !== wanted.threadId,
    );
    this.#forgetExited();
    const all = [...this.#absent, ...this.#attached.values()];
    this.#save(all.map(({ pid, threadId, ms }) => `${pid} ${threadId} ${ms}\n`).join(""));
  }

  /** Returns the longest history that any other program wants, or 0 if there is none. */
  longestBesidesMs(program: object): number {
    let longestMs = Math.max(0, ...this.#absent.map(({ ms }) => ms));
    for (const [other, { ms }] of this.#attached) {
      if (other !== program) longestMs = Math.max(longestMs, ms);
    }
    return longestMs;
  }

  #forgetExited(): void {
    this.#absent = this.#absent.filter(({ pid }) => isRunning(pid));
  }
}

function parse(text: string): WantedHistory | null {
  const [pid = 0, threadId = 0, ms = 0] = text.split(" ").map(Number);
  return pid > 0 && ms > 0 ? { pid, threadId, ms } : null;
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
