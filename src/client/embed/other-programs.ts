/** This program's side of the control lines with which the programs of a directory agree on its history. */
import { randomInt } from "node:crypto";
import type { Socket } from "node:net";
import { CONTROL_LINES } from "../../base/control-protocol.ts";
import { MemberError } from "./member-error.ts";

/** Distinguishes the threads of a process. Loading `node:worker_threads` for its ID would delay every program. */
function threadId(): number {
  const globals = globalThis as Record<symbol, number>;
  const key = Symbol.for("cairn-kv.thread");
  globals[key] ??= randomInt(2 ** 47);
  return globals[key];
}

export function historyLine(wantedMs: number): string {
  return `${CONTROL_LINES.history} ${process.pid} ${threadId()} ${wantedMs}\n`;
}

export class OtherPrograms {
  /** Longest history that another program wants, or 0. It is only certain while this program holds the lock. */
  wantedMs = 0;
  /** Called when a program has come or gone. */
  onChange = (): void => {};
  readonly #socket: Socket;
  #announcedMs: number;
  #isClosed = false;
  #onLockResponse = (): void => {};

  constructor(socket: Socket, announcedMs: number) {
    this.#socket = socket;
    this.#announcedMs = announcedMs;
    socket.on("close", () => {
      this.#isClosed = true;
      this.#onLockResponse();
    });
  }

  get hasMemberExited(): boolean {
    return this.#isClosed;
  }

  /** Returns false if the member's line is about something else. */
  receive(line: string): boolean {
    const [word, value] = line.split(" ", 2);
    if (word === CONTROL_LINES.others) {
      this.wantedMs = Number(value);
      this.onChange();
    } else if (word === CONTROL_LINES.lock) this.#onLockResponse();
    else return false;
    return true;
  }

  announce(wantedMs: number): void {
    if (wantedMs !== this.#announcedMs) this.#socket.write(historyLine(wantedMs));
    this.#announcedMs = wantedMs;
  }

  /** Runs `work` while no other program can attach or change the history. Calls must not overlap. */
  async exclude(work: () => Promise<void>): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#onLockResponse = resolve;
      if (this.#isClosed) resolve();
      else this.#socket.write(`${CONTROL_LINES.lock}\n`);
    });
    if (this.#isClosed) throw new MemberError("the member has exited");
    try {
      await work();
    } finally {
      this.#socket.write(`${CONTROL_LINES.unlock}\n`);
    }
  }
}
