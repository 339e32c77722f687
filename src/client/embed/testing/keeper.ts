/**
 * Cleans up after this process, even if it is killed: a shell waits until this process is gone,
 * ends the members that it left, and removes their folder. Where there is no shell, like on Windows,
 * a killed process leaves the folder behind.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import type { Socket } from "node:net";
import type { Writable } from "node:stream";
import { keepAliveDuring } from "../clock.ts";

const SHELL = "/bin/sh";
/**
 * Each line of the input names the members that run now. The end of the input is the end of their
 * owner. A killed member may still finish a write, so the folder can need a second attempt.
 */
const SCRIPT = `trap '' INT TERM HUP
PATH=$PATH:/usr/bin:/bin
while read -r line; do running=$line; done
[ -z "$running" ] || kill -s KILL $running 2>/dev/null
for try in 1 2 3 4 5; do rm -rf -- "$1" && break; sleep 0.2; done`;

export class Keeper {
  readonly #folder: string;
  readonly #running = new Set<number>();
  readonly #shell: ChildProcess | null;

  /** `folder` is removed at the end. */
  constructor(folder: string) {
    this.#folder = folder;
    if (!existsSync(SHELL)) {
      this.#shell = null;
      return;
    }
    const args = ["-c", SCRIPT, "cairn-keeper", folder];
    this.#shell = spawn(SHELL, args, { detached: true, stdio: ["pipe", "ignore", "ignore"] });
    this.#shell.unref();
    const input = this.#shell.stdin as Partial<Socket> & Writable;
    input.unref?.(); // Bun has none and needs none
    input.on("error", () => {}); // somebody ended the shell
  }

  add(pid: number): void {
    this.#running.add(pid);
    this.#tell();
  }

  remove(pid = 0): void {
    this.#running.delete(pid);
    this.#tell();
  }

  /** Resolves when the folder is gone. */
  async end(): Promise<void> {
    if (this.#shell === null) {
      await rm(this.#folder, { recursive: true, force: true });
      return;
    }
    if (this.#shell.exitCode !== null || this.#shell.signalCode !== null) return;
    const ended = once(this.#shell, "exit");
    this.#shell.stdin!.end();
    await keepAliveDuring(ended);
  }

  #tell(): void {
    this.#shell?.stdin?.write(`${[...this.#running].join(" ")}\n`);
  }
}
