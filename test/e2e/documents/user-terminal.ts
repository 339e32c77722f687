/**
 * A terminal with a shell as a user has it, on a machine that has nothing yet: network, processes, /tmp, /mnt and /var/lib are its own.
 * The shell is zsh where there is one, as on a Mac: it takes a comment behind a command for arguments.
 */

import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { cairnBinary } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { NO_METADATA_SERVICES } from "../../support/no-metadata-services.ts";
import { referenceDirectory, repositoryDirectory } from "../../support/reference.ts";

const NAMESPACES = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
const PROGRAMS = { cairn: "", etcd: "server", etcdctl: "ctl", etcdutl: "util" };
/** Everything that pages call 10.0.0.N is this machine. What is needed of the real folders stays. /tmp has our own files. */
const PREPARE = `set -e
ip link set lo up
for n in 1 2 3 4 5 6 7 8 9; do ip address add 10.0.0.$n/32 dev lo; done
for folder in /var/lib /mnt /tmp; do
  mkdir -p "$SCRATCH/root$folder"
  for each in $KEPT; do
    case "$each" in "$folder"/*) mkdir -p "$SCRATCH/root$each"; mount --bind "$each" "$SCRATCH/root$each" ;; esac
  done
  mount --rbind "$SCRATCH/root$folder" "$folder"
done
exec "$@"`;
const SHELLS = {
  zsh: {
    command: ["zsh", "-f", "-i", "+o", "zle", "+o", "prompt_cr", "+o", "prompt_sp"],
    setUp: 'TRAPZERR() { echo "status $?" }',
  },
  bash: { command: ["bash", "--norc", "-i"], setUp: "trap 'echo \"status $?\"' ERR" },
};

function enterCommand(): string[] {
  const isRoot = process.getuid?.() === 0;
  return ["unshare", ...(isRoot ? [] : ["--user", "--map-root-user"]), ...NAMESPACES];
}

/** Returns the requirements of a test that uses a terminal. */
export function terminalRequirements() {
  const [program, ...args] = enterCommand();
  const namespaces =
    Bun.which(program) !== null && Bun.spawnSync([program, ...args, "true"]).success;
  return ["a Linux kernel", "ip", { namespaces }];
}

/** A folder that looks like a clone after its build, and like an unpacked release. */
function fillWorkFolder(work: string): void {
  const dist = join(work, "dist");
  mkdirSync(dist, { recursive: true });
  // These belong to a developer who has followed the manual in this clone.
  const leftOver = /^(dist|certs|cairn)$|\.(etcd|archive|log)$/;
  for (const name of readdirSync(repositoryDirectory)) {
    if (!leftOver.test(name)) symlinkSync(join(repositoryDirectory, name), join(work, name));
  }
  symlinkSync(process.execPath, join(dist, "bun"));
  const binary = cairnBinary();
  const source = join(repositoryDirectory, "src", "cli", "main.ts");
  for (const [name, role] of Object.entries(PROGRAMS)) {
    const path = join(dist, name);
    if (binary !== null) symlinkSync(binary, path);
    else {
      const text = `#!/bin/sh\nexec "${process.execPath}" "${source}" ${role} "$@"\n`;
      writeFileSync(path, text, { mode: 0o755 });
    }
    symlinkSync(path, join(work, name));
  }
}

/** A command that failed, or a job in the background. The shell's name for a stopped job is no failure. */
const FAILED = /^status (?!14[68]$)\d+$|^\[\d+\].* exit \d+ .*$|command not found/im;

const PROMPT = "your turn> ";

export interface Typing {
  /** What the user answers at prompts that end with a colon. */
  readonly answers?: readonly string[];
  /** The command goes on until this is in its output; then it is put into the background. */
  readonly until?: RegExp;
}

export class UserTerminal {
  readonly #scratch = mkdtempSync(join(tmpdir(), "cairn-user-"));
  readonly #process: Bun.Subprocess;
  readonly #decoder = new TextDecoder();
  #output = "";
  #typed = 0;
  readonly #setUp: string;
  /** For errors. */
  #text = "";
  #changed: () => void = () => {};

  constructor() {
    const work = join(this.#scratch, "work");
    fillWorkFolder(work);
    const given = referenceDirectory();
    // The programs there can be links to others.
    const reference = given === null ? "" : dirname(realpathSync(join(given, "etcd")));
    const shell = SHELLS[Bun.which("zsh") === null ? "bash" : "zsh"];
    const programs = [dirname(process.execPath), ...process.env.PATH.split(":")].filter(existsSync);
    const kept = [repositoryDirectory, work, reference, ...programs];
    this.#process = Bun.spawn([...enterCommand(), "bash", "-c", PREPARE, "-", ...shell.command], {
      cwd: work,
      env: {
        ...NO_METADATA_SERVICES,
        PATH: `${join(work, "dist")}:${process.env.PATH}`,
        HOME: work,
        TERM: "dumb",
        // However slow the machine is.
        ETCDCTL_DIAL_TIMEOUT: `${WAIT_MS}ms`,
        ETCDCTL_COMMAND_TIMEOUT: `${WAIT_MS}ms`,
        SCRATCH: this.#scratch,
        KEPT: kept.join(" "),
        REFERENCE: reference,
      },
      terminal: {
        cols: 200,
        data: (_terminal, bytes) => {
          this.#output += this.#decoder.decode(bytes, { stream: true });
          this.#changed();
        },
      },
    });
    this.#setUp = `${shell.setUp}; stty -echo; PS2=; PS1='${PROMPT}'`;
  }

  /** Types the text, waits until the shell is through with it, and gives what was printed. Throws when a command failed. */
  async type(text: string, typing: Typing = {}): Promise<string> {
    if (this.#typed === 0) {
      // What is typed before a shell has set up its terminal can be lost.
      await this.#wait(
        () => /[#%$] $/.test(this.#output),
        () => this.#output,
      );
      await this.#type(this.#setUp, {});
    }
    return this.#type(text, typing);
  }

  async #type(text: string, { answers = [], until }: Typing): Promise<string> {
    const start = this.#output.length;
    const since = () => this.#output.slice(start).replaceAll("\r", "");
    const isThrough = () => since().includes(PROMPT);
    this.#text = text;
    this.#write(text);
    for (const [at, answer] of answers.entries()) {
      await this.#wait(() => since().match(/: ?$/gm)?.length === at + 1, since);
      this.#write(answer);
    }
    // A program that asked something may throw away what is typed before it ends.
    if (answers.length > 0) await this.#wait(isThrough, since);
    let beforeSuspension: string | undefined;
    if (until !== undefined) {
      await this.#wait(() => until.test(since()) || FAILED.test(since()), since);
      beforeSuspension = since().replaceAll(PROMPT, "");
      this.#write("\x1a");
      this.#write("bg");
    }
    const number = ++this.#typed;
    this.#write(`echo through-$((${number}))`);
    const end = new RegExp(`through-${number}\\n[^]*${PROMPT}`);
    await this.#wait(() => end.test(since()), since);
    const said = since().replace(`through-${number}\n`, "").replaceAll(PROMPT, "");
    const failed = FAILED.exec(said);
    if (failed !== null) throw new Error(`${failed[0]} after:\n${text}\n${said}`);
    return beforeSuspension ?? said;
  }

  async close(): Promise<void> {
    this.#process.kill("SIGKILL");
    await this.#process.exited;
    rmSync(this.#scratch, { recursive: true, force: true });
  }

  #write(line: string): void {
    this.#process.terminal!.write(`${line}\n`);
  }

  async #wait(isThere: () => boolean, said: () => string): Promise<void> {
    const end = Date.now() + WAIT_MS;
    while (!isThere()) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#changed = resolve;
      const timer = setTimeout(resolve, end - Date.now());
      await Promise.race([promise, this.#process.exited]);
      clearTimeout(timer);
      if (Date.now() >= end || this.#process.exitCode !== null) {
        throw new Error(`nothing more came after:\n${this.#text}\n${said()}`);
      }
    }
  }
}
