// Runs `lock` and `elect` of this etcdctl and of the real one as processes: how they hold, wait and
// end. The real program on the real server sets the expected result for every other pair.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { spawn } from "node:child_process";
import { cairnCommand, OUTPUT_OF_REFERENCE } from "../../../test/support/cairn-command.ts";
import { TEST_MS, WAIT_MS } from "../../../test/support/limits.ts";
import { long } from "../../../test/support/marks.ts";
import { referenceProgram } from "../../../test/support/reference.ts";
import { type Member, startMember } from "../../../test/support/reference-etcd.ts";
import { until } from "../../../test/support/until.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { Client } from "../../client/index.ts";
import { BunClock } from "../../io/bun/index.ts";
import { normalOutput } from "./testing/normal-output.ts";

interface Ended {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

interface Running {
  readonly ended: Promise<Ended>;
  /** Waits until the program has printed this number of lines. */
  says(lines: number): Promise<void>;
  kill(signal: NodeJS.Signals): void;
}

/**
 * Normalises the output: removes ids, help texts, and the client's log lines about interrupted
 * calls.
 */
function comparable(text: string): string {
  if (text.startsWith("NAME:")) return "help";
  return normalOutput(text.replaceAll(/^\{"level".*\n/gm, ""));
}

/** An etcdctl and the server that it uses. */
class Pair {
  readonly client: Client;
  readonly #command: readonly string[];
  readonly #endpoint: string;

  constructor(command: readonly string[], { endpoint }: Member) {
    this.#command = command;
    this.#endpoint = endpoint;
    this.client = new Client({ clock: new BunClock(), endpoints: [endpoint] });
  }

  start(...args: string[]): Running {
    const [program = "", ...first] = this.#command;
    const env = { PATH: process.env.PATH ?? "", ETCDCTL_ENDPOINTS: this.#endpoint };
    const child = spawn(program, [...first, ...args], { env, stdio: ["ignore", "pipe", "pipe"] });
    let [stdout, stderr] = ["", ""];
    child.stdout.on("data", (chunk: Uint8Array) => (stdout += utf8Text(chunk)));
    child.stderr.on("data", (chunk: Uint8Array) => (stderr += utf8Text(chunk)));
    const timer = setTimeout(() => child.kill("SIGKILL"), WAIT_MS);
    const ended = new Promise<Ended>((resolve) =>
      child.on("close", (code) => {
        clearTimeout(timer);
        resolve({ code, stdout: comparable(stdout), stderr: comparable(stderr) });
      }),
    );
    return {
      ended,
      says: (lines) => until(() => stdout.split("\n").length > lines, WAIT_MS),
      kill: (signal) => child.kill(signal),
    };
  }

  run(...args: string[]): Promise<Ended> {
    return this.start(...args).ended;
  }

  /** Returns the leases of the waiting programs, first one first. */
  async line(name: string): Promise<bigint[]> {
    const range = { key: utf8(`${name}/`), range_end: utf8(`${name}0`), sort_target: 2 };
    const { kvs } = await this.client.kv.range({ ...range, sort_order: 1 });
    return kvs.map(({ lease }) => lease);
  }

  async inLine(name: string, count: number): Promise<void> {
    await until(async () => (await this.line(name)).length === count);
  }

  async loseLease(name: string, place: number): Promise<void> {
    await this.client.lease.leaseRevoke({ ID: (await this.line(name))[place]! });
  }
}

type Scenario = (pair: Pair) => Promise<readonly Ended[]>;

const inShell = ["--", "sh", "-c"];

const scenarios: Readonly<Record<string, Scenario>> = {
  "words that make no sense": async (pair) => [
    await pair.run("lock"),
    await pair.run("lock", "L", "--ttl=x"),
    await pair.run("elect"),
    await pair.run("elect", "a", "b", "c"),
    await pair.run("elect", "-l", "a", "b"),
    await pair.run("elect", "a"),
  ],
  "a program runs while the lock is held, and its end is ours": async (pair) => [
    await pair.run("lock", "L", "echo", "held"),
    await pair.run("lock", "L", ...inShell, "echo $ETCD_LOCK_KEY; echo no >&2; exit 7"),
    await pair.run("lock", "L", ...inShell, "kill -9 $$"),
    await pair.run("lock", "L", "no-such-program"),
    await pair.run("lock", "L", "/no/such/program"),
    await pair.run("lock", "L", "--ttl=0", ...inShell, 'test "$ETCD_LOCK_REV" -gt 1'),
  ],
  "signals end a lock and a leader, and their keys": async (pair) => {
    const ended: Ended[] = [];
    for (const signal of ["SIGINT", "SIGTERM"] as const) {
      for (const args of [
        ["lock", "S"],
        ["elect", "S", "me"],
      ]) {
        const running = pair.start(...args);
        await running.says(2);
        running.kill(signal);
        ended.push(await running.ended);
        await pair.inLine("S", 0);
      }
    }
    return ended;
  },
  "who waits gets the lock, gives up, or loses the lease": async (pair) => {
    const holder = pair.start("lock", "W");
    await holder.says(2);
    const impatient = pair.start("lock", "W");
    await pair.inLine("W", 2);
    impatient.kill("SIGINT");
    const ended = [await impatient.ended];
    await pair.inLine("W", 1);
    const lost = pair.start("lock", "W");
    await pair.inLine("W", 2);
    const next = pair.start("lock", "W", "echo", "next");
    await pair.inLine("W", 3);
    await pair.loseLease("W", 1);
    holder.kill("SIGTERM");
    return [...ended, await holder.ended, await lost.ended, await next.ended];
  },
  "a lock and a leader end with their lease": async (pair) => {
    const lock = pair.start("lock", "X", "--ttl=3");
    await lock.says(2);
    await pair.loseLease("X", 0);
    return [await lock.ended];
  },
  "observers print each leader": async (pair) => {
    const observer = pair.start("elect", "-l", "O");
    for (const [index, value] of ["one", "two"].entries()) {
      const leader = pair.start("elect", "O", value);
      // The real etcdctl leaves its key behind if it is interrupted before it knows that it leads.
      await leader.says(2);
      await observer.says(2 * index + 2);
      leader.kill("SIGINT");
      await leader.ended;
    }
    observer.kill("SIGINT");
    return [await observer.ended];
  },
  "all formats": async (pair) => {
    const ended: Ended[] = [];
    for (const [format, lines] of [
      ["fields", 12],
      ["json", 1],
    ] as const) {
      const running = pair.start("elect", format, "me", "-w", format);
      await running.says(lines);
      running.kill("SIGINT");
      const { stdout, ...rest } = await running.ended;
      ended.push({ ...rest, stdout: stdout.replaceAll(/\d+|"key":"[^"]*"/g, "N") });
    }
    return [...ended, await pair.run("lock", "T", "-w", "table")];
  },
};

long.needs("etcd").describe("etcdctl lock and elect", () => {
  let members: Member[] = [];
  let pairs: Pair[] = [];

  beforeAll(async () => {
    members = await Promise.all([startMember({ kind: "etcd" }), startMember({ kind: "cairn" })]);
    const theirs = [referenceProgram("etcdctl")];
    pairs = [theirs, [...cairnCommand("ctl"), OUTPUT_OF_REFERENCE]].flatMap((program) =>
      members.map((member) => new Pair(program, member)),
    );
  }, TEST_MS);

  afterAll(async () => {
    for (const { client } of pairs) client.close();
    await Promise.all(members.map((member) => member.remove()));
  });

  for (const [name, scenario] of Object.entries(scenarios)) {
    test(
      name,
      async () => {
        const outcomes: (readonly Ended[])[] = [];
        // Programs on the same server would share its locks, so only one program per server runs at
        // a time.
        for (let i = 0; i < pairs.length; i += members.length) {
          outcomes.push(...(await Promise.all(pairs.slice(i, i + members.length).map(scenario))));
        }
        const [expected] = outcomes;
        for (const [pair, seen] of outcomes.entries()) {
          expect({ pair, seen }).toEqual({ pair, seen: expected! });
        }
      },
      TEST_MS,
    );
  }
});
