// One member as a child process, the real etcd or cairn, on free loopback ports and in a folder of
// its own. Used by the differential, end-to-end and kill-loop tests.
//
// Invariants: a process is waited for by condition (its /health), never by time; it is ended by its
// own pid; when it dies or does not come up, the error carries the end of its log.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cairnCommand } from "./cairn-command.ts";
import { freePort } from "./cluster/ports.ts";
import { isHealthy, MemberProcess } from "./member-process.ts";
import { referenceProgram } from "./reference.ts";

export { freePort };

export type MemberKind = "etcd" | "cairn";

export interface MemberOptions {
  readonly kind: MemberKind;
  /** Added after the flags this file sets itself. */
  readonly flags?: readonly string[];
  /** Whole environment of the process; default: PATH only. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Where data and log go; default: a new temporary folder, removed by `remove`. */
  readonly directory?: string;
  /** Set when the client URL is https: how readiness is asked for. */
  readonly tls?: { readonly ca: string; readonly cert?: string; readonly key?: string };
  /** The other members come from elsewhere than --initial-cluster. */
  readonly isDiscovered?: boolean;
  /** Ports of an earlier run of the same member. */
  readonly ports?: MemberPorts;
  /** The whole command line in another: a program that runs the member. */
  readonly around?: (command: readonly string[]) => string[];
}

export interface MemberPorts {
  readonly client: number;
  readonly peer: number;
}

export interface Member extends MemberProcess {
  readonly kind: MemberKind;
  readonly endpoint: string;
  readonly url: string;
  readonly ports: MemberPorts;
  readonly dataDirectory: string;
  /** Ends the process if needed and deletes its folder. */
  remove(): Promise<void>;
}

const startAttempts = 3;

/** What runs as a server of this kind, before any flag. */
export function serverCommand(kind: MemberKind): string[] {
  return kind === "etcd" ? [referenceProgram("etcd")] : cairnCommand("server");
}

export function memberFlags(options: MemberOptions, ports: MemberPorts, data: string): string[] {
  const scheme = options.tls ? "https" : "http";
  const client = `${scheme}://127.0.0.1:${ports.client}`;
  const peer = `http://127.0.0.1:${ports.peer}`;
  return [
    ...["--name", "m1", "--data-dir", data],
    ...["--listen-client-urls", client, "--advertise-client-urls", client],
    ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
    ...(options.isDiscovered ? [] : ["--initial-cluster", `m1=${peer}`]),
    ...(options.flags ?? []),
  ];
}

/** Starts a member and resolves when it serves; a port taken meanwhile is replaced. */
export async function startMember(options: MemberOptions): Promise<Member> {
  const directory = options.directory ?? mkdtempSync(join(tmpdir(), `cairn-test-${options.kind}-`));
  for (let attempt = 1; ; attempt++) {
    const ports = options.ports ?? { client: await freePort(), peer: await freePort() };
    const member = spawnMember(options, directory, ports);
    try {
      await member.waitFor(options.kind, () => isHealthy(member.url, options.tls));
      return member;
    } catch (failure) {
      const portTaken = member.log().includes("address already in use");
      if (!portTaken || options.ports || attempt === startAttempts) {
        if (options.directory === undefined) await member.remove();
        throw failure;
      }
    }
  }
}

/** Starts the process and does not wait for anything. */
export function spawnMember(options: MemberOptions, directory: string, ports: MemberPorts): Member {
  const dataDirectory = join(directory, "data");
  const command = [...serverCommand(options.kind), ...memberFlags(options, ports, dataDirectory)];
  const member = new MemberProcess({
    command: options.around?.(command) ?? command,
    directory,
    logPath: join(directory, "server.log"),
    environment: options.environment,
  });
  const endpoint = `127.0.0.1:${ports.client}`;
  return Object.assign(member, {
    kind: options.kind,
    endpoint,
    url: `${options.tls ? "https" : "http"}://${endpoint}`,
    ports,
    dataDirectory,
    async remove() {
      await member.kill();
      rmSync(directory, { recursive: true, force: true });
    },
  });
}
