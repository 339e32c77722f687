/** Machines of machine.sh for long-running tests, and how these tests tell what they found. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type CommandBlock, commandBlocksOf } from "../../e2e/documents/command-blocks.ts";

/** Everything that machines need and write, kept for the next run: making a Debian takes minutes. */
export const base = process.env.BASE ?? join(tmpdir(), "cairn-engines");
const script = join(import.meta.dir, "machine.sh");
const COMMAND_MS = 1_800_000;
/** Where root logs in, and where tests put their files. */
const HOME = "/opt";

export interface Outcome {
  readonly code: number | null;
  readonly text: string;
}

export function run(cmd: readonly string[], environment: Record<string, string> = {}): Outcome {
  const env = { ...process.env, BASE: base, ...environment };
  const done = Bun.spawnSync({ cmd: [...cmd], env, timeout: COMMAND_MS });
  return { code: done.exitCode, text: `${done.stdout}${done.stderr}` };
}

export function runOrThrow(
  cmd: readonly string[],
  environment: Record<string, string> = {},
): string {
  const { code, text } = run(cmd, environment);
  if (code !== 0) throw new Error(`${cmd.join(" ")}: exit ${code}\n${text}`);
  return text;
}

export class Machine {
  readonly name: string;
  readonly address: string;
  /** What its shell begins with, such as exported variables. */
  profile = "";

  constructor(name: string, address: string) {
    this.name = name;
    this.address = address;
  }

  boot(environment: Record<string, string> = {}): void {
    runOrThrow([script, "boot", this.name, this.address], environment);
  }

  /** Runs commands as root in a folder; the first that fails ends them. */
  try(commands: string, folder = HOME): Outcome {
    const text = `set -eo pipefail; cd ${folder}; ${this.profile}\n${commands}`;
    return run([script, "run", this.name, "bash", "-c", text]);
  }

  do(commands: string, folder = HOME): string {
    const { code, text } = this.try(commands, folder);
    if (code !== 0) throw new Error(`${this.name}: exit ${code} after:\n${commands}\n${text}`);
    return text;
  }

  /** A path of the machine as this system sees it. */
  path(path: string): string {
    return join(base, "machines", this.name, "root", path);
  }

  losePower(): void {
    run([script, "kill", this.name]);
  }

  wipe(): void {
    run([script, "wipe", this.name]);
  }
}

/** A Debian with systemd, whose machines let root log in at each other. */
export function prepareDebian(): void {
  const root = join(base, "rootfs");
  if (existsSync(join(root, "done"))) return;
  if (!existsSync(join(root, "bin", "bash"))) {
    console.log("making a Debian, which takes some minutes once");
    mkdirSync(base, { recursive: true });
    const packages = "systemd,systemd-sysv,dbus,curl,iproute2,procps,sudo,logrotate,openssh-server";
    runOrThrow(["debootstrap", "--variant=minbase", `--include=${packages}`, "bookworm", root]);
  }
  const users = join(root, "etc", "passwd");
  writeFileSync(
    users,
    readFileSync(users, "utf8").replace(/^(root:(?:[^:]*:){4})[^:]*/, `$1${HOME}`),
  );
  const ssh = join(root, HOME, ".ssh");
  mkdirSync(ssh, { recursive: true, mode: 0o700 });
  writeFileSync(join(ssh, "config"), "StrictHostKeyChecking accept-new\nLogLevel ERROR\n");
  if (!existsSync(join(ssh, "id_ed25519"))) {
    runOrThrow(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", join(ssh, "id_ed25519")]);
  }
  runOrThrow(["cp", join(ssh, "id_ed25519.pub"), join(ssh, "authorized_keys")]);
  // Each machine has the name that it is booted with, and there is no name server.
  rmSync(join(root, "etc", "hostname"), { force: true });
  const names = [1, 2, 3, 4].map((n) => `10.0.0.${n} m${n}\n`);
  writeFileSync(join(root, "etc", "hosts"), `127.0.0.1 localhost\n${names.join("")}`);
  writeFileSync(join(root, "etc", "resolv.conf"), "");
  writeFileSync(join(root, "done"), "");
}

/** The command block of a page that begins with these words; the test remembers that it ran. */
export class Pages {
  readonly #left: CommandBlock[];

  constructor(blocks: readonly CommandBlock[]) {
    this.#left = [...blocks];
  }

  take(page: string, start: string, own: Readonly<Record<string, string>> = {}): string {
    const blocks = commandBlocksOf(page).filter(({ text }) => text.startsWith(start));
    const block = blocks.find(({ text }) => text === start) ?? blocks[0];
    if (block === undefined) throw new Error(`${page} has no block that begins with ${start}`);
    const at = this.#left.findIndex((each) => each.text === block.text && each.page === page);
    if (at >= 0) this.#left.splice(at, 1);
    let { text } = block;
    for (const [word, value] of Object.entries(own)) {
      if (!text.includes(word)) throw new Error(`${page}: ${start}… does not name ${word}`);
      text = text.replaceAll(word, value);
    }
    return text;
  }

  left(): string[] {
    return this.#left.map(({ page, line }) => `${page}:${line}`);
  }
}

export class Checks {
  #failed = 0;

  /** Runs one check, and returns whether it passed. A thrown error is its failure. */
  check(name: string, body: () => void): boolean {
    const start = performance.now();
    let problem = "";
    try {
      body();
    } catch (error) {
      problem = (error as Error).message;
      this.#failed++;
    }
    const seconds = ((performance.now() - start) / 1000).toFixed(1);
    console.log(`${problem === "" ? "ok  " : "FAIL"}  ${name} (${seconds} s)`);
    if (problem !== "") console.log(problem.replace(/^/gm, "      "));
    return problem === "";
  }

  end(): never {
    console.log(`${this.#failed} failed`);
    process.exit(this.#failed === 0 ? 0 : 1);
  }
}
