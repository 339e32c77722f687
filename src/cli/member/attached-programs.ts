/** The programs that use a shared member. `CONTROL_SUFFIX` describes the protocol. */
import type { Socket } from "node:net";
import { PROGRAMS_PREFIX } from "../../base/embedding.ts";
import { CAIRN_VERSION } from "../../base/version.ts";

/** Time for which the member waits for another program after the last one has exited. */
const LINGER_MS = 2000;
const INPUT_LENGTH_MAX = 256;
/** Maximum size of the warnings that wait for one program, or for the first one. */
const BACKLOG_LENGTH_MAX = 64 << 10;

export interface SharedMember {
  /** Checks the member's files, and returns false if it is stopping. */
  isServing(): boolean;
  onAttended(): void;
  /** Called when the last program has ended without closing the store. */
  onUnattended(): void;
  stop(): void;
}

export class AttachedPrograms {
  readonly #attached = new Set<Socket>();
  readonly #ready = Promise.withResolvers<void>();
  readonly #member: SharedMember;
  #hasServed = false;
  #backlog = "";
  #linger: ReturnType<typeof setTimeout> | undefined;

  constructor(member: SharedMember) {
    this.#member = member;
  }

  get isEmpty(): boolean {
    return this.#attached.size === 0;
  }

  /** Begins to respond to programs, including those that have connected during the start. */
  admit(): void {
    this.#linger = setTimeout(() => this.#member.stop(), LINGER_MS);
    this.#ready.resolve();
  }

  accept(socket: Socket): void {
    let input = "";
    socket.setEncoding("utf8").on("data", (text: string) => {
      input += text;
      if (input.length > INPUT_LENGTH_MAX) socket.destroy();
      else if (this.#attached.has(socket)) this.#dismiss(socket);
      else if (input.endsWith("\n")) {
        void this.#ready.promise.then(() => this.#greet(socket, input.trim()));
      }
    });
    socket.on("error", () => {}); // The event "close" follows.
    socket.on("close", () => {
      if (!this.#attached.delete(socket)) return;
      this.#announceCount();
      if (this.#attached.size > 0) return;
      this.#member.onUnattended();
      this.#linger = setTimeout(() => this.#member.stop(), LINGER_MS);
    });
  }

  /** Sends a line of the log to all programs, or keeps it for the next one if there is none. */
  warn(line: string): void {
    if (this.#attached.size === 0 && this.#backlog.length < BACKLOG_LENGTH_MAX)
      this.#backlog += line;
    for (const socket of this.#attached) {
      if (socket.writableLength < BACKLOG_LENGTH_MAX) socket.write(line);
    }
  }

  /** A stopping member does not respond. Its exit closes the connection, and the program starts the next one. */
  #greet(socket: Socket, version: string): void {
    if (socket.destroyed || !this.#member.isServing()) return;
    if (version !== CAIRN_VERSION) {
      // A program that was upgraded and restarted must not fail because its old member still lingers.
      // One that has started this member itself, after an upgrade under it, would only start another one like it.
      if (this.#attached.size === 0 && this.#hasServed) this.#member.stop();
      else socket.end(`${CAIRN_VERSION}\n`);
      return;
    }
    clearTimeout(this.#linger);
    this.#hasServed = true;
    this.#member.onAttended();
    this.#attached.add(socket);
    socket.write(`${CAIRN_VERSION}\n${this.#backlog}`);
    this.#backlog = "";
    if (this.#attached.size > 1) this.#announceCount();
  }

  #announceCount(): void {
    for (const socket of this.#attached) socket.write(`${PROGRAMS_PREFIX}${this.#attached.size}\n`);
  }

  #dismiss(socket: Socket): void {
    if (this.#attached.size === 1) this.#member.stop();
    else {
      this.#attached.delete(socket);
      this.#announceCount();
      socket.end();
    }
  }
}
