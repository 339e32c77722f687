// `etcd gateway` and `etcd grpc-proxy` as they stand before a real cluster: TLS on both sides with certificates of
// `cairn cert`, members that are named by DNS, and members that DNS finds.

import { afterAll, beforeAll, expect } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { TEST_MS, WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { canUsePrivateDns, PrivateDns } from "../../support/private-dns.ts";
import { referenceDirectory } from "../../support/reference.ts";
import {
  freePort,
  type Member,
  type MemberKind,
  startMember,
} from "../../support/reference-etcd.ts";
import { type Ended, runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";

const { test } = long;

const KINDS: readonly MemberKind[] = referenceDirectory() === null ? ["cairn"] : ["etcd", "cairn"];
const HOST = "m1.cairn.test";
const directory = mkdtempSync(join(tmpdir(), "cairn-proxies-"));
const certificates = join(directory, "certs");

const run = (...cmd: string[]): Promise<Ended> =>
  runProgram({ cmd, cwd: directory, limitMs: WAIT_MS });

/** --cacert, --cert and --key of somebody. */
const asClient = (name: string): string[] => [
  `--cacert=${certificates}/ca.crt`,
  `--cert=${certificates}/${name}.crt`,
  `--key=${certificates}/${name}.key`,
];

const asServer = (name: string): string[] => [
  `--trusted-ca-file=${certificates}/ca.crt`,
  `--cert-file=${certificates}/${name}.crt`,
  `--key-file=${certificates}/${name}.key`,
];

async function control(address: string, ...words: string[]): Promise<Ended> {
  const flags = [`--endpoints=https://${address}`, ...asClient("client-ann")];
  return await run(...cairnCommand("ctl"), ...flags, ...words);
}

long.needs({ "a mount namespace": canUsePrivateDns() }).describe("proxies with TLS and DNS", () => {
  const members = new Map<MemberKind, Member>();
  let tls: { ca: string; cert: string; key: string };
  let dns: PrivateDns;

  beforeAll(async () => {
    for (const words of [
      ["init"],
      ["issue", "server", "m1", `--host=${HOST}`],
      ["issue", "server", "proxy"],
      ["issue", "client", "ann"],
      ["issue", "proxy", "front"],
    ]) {
      expect(await run(...cairnCommand("cert"), ...words)).toMatchObject({ code: 0, stderr: "" });
    }
    const read = (name: string): string => readFileSync(join(certificates, name), "utf8");
    tls = { ca: read("ca.crt"), cert: read("client-ann.crt"), key: read("client-ann.key") };
    for (const kind of KINDS) {
      const flags = ["--client-cert-auth", ...asServer("server-m1")];
      members.set(kind, await startMember({ kind, flags, tls }));
    }
    const services = Object.fromEntries(
      KINDS.map((kind) => {
        const port = members.get(kind)!.ports.client;
        return [`_etcd-client-ssl._tcp.${kind}.cairn.test`, [{ host: HOST, port }]];
      }),
    );
    dns = await PrivateDns.start({ hosts: { [HOST]: "127.0.0.1" }, services });
  }, TEST_MS);

  afterAll(async () => {
    dns?.stop();
    await Promise.all([...members.values()].map((member) => member.remove()));
    rmSync(directory, { recursive: true, force: true });
  });

  /** Starts a proxy, puts and gets through it, and gives what `look` sees meanwhile. */
  async function through(
    words: readonly string[],
    look: (address: string) => Promise<unknown> = async () => null,
  ): Promise<unknown> {
    const address = `127.0.0.1:${await freePort()}`;
    const child = Bun.spawn({
      cmd: dns.command([...cairnCommand("server"), ...words, `--listen-addr=${address}`]),
      env: { PATH: process.env.PATH ?? "" },
      stdout: "ignore",
      stderr: "pipe",
      timeout: WAIT_MS,
    });
    try {
      let log = "";
      const decoder = new TextDecoder();
      const reading = (async () => {
        for await (const chunk of child.stderr) log += decoder.decode(chunk, { stream: true });
      })();
      await until(() => /started gRPC proxy|ready to proxy/.test(log) || child.exitCode !== null);
      expect(log).not.toContain('"level":"warn"');
      expect(await control(address, "put", "k", words.join())).toMatchObject({ stdout: "OK\n" });
      const got = await control(address, "get", "k", "--print-value-only");
      expect(got.stdout).toBe(`${words.join()}\n`);
      const seen = await look(address);
      child.kill("SIGTERM");
      expect(await child.exited).toBe(0);
      await reading;
      return seen;
    } finally {
      child.kill("SIGKILL");
    }
  }

  test("a grpc-proxy with a user's certificate is refused, as etcd's is", async () => {
    const flags = ["grpc-proxy", "start", "--endpoints=127.0.0.1:1", ...asClient("client-ann")];
    const { code, stderr } = await run(...cairnCommand("server"), ...flags);
    expect(code).toBe(1);
    expect(stderr).toContain("cert has non empty Common Name (ann)");
  });

  for (const kind of ["etcd", "cairn"] as const) {
    long.needs({ [kind]: KINDS.includes(kind) }).describe(`in front of ${kind}`, () => {
      const found = `--discovery-srv=${kind}.cairn.test`;
      const named = () => `--endpoints=https://${HOST}:${members.get(kind)!.ports.client}`;

      test(
        "a gateway passes TLS on, to a name and to what DNS finds",
        async () => {
          await through(["gateway", "start", named()]);
          await through(["gateway", "start", found, `--trusted-ca-file=${certificates}/ca.crt`]);
          await through(["gateway", "start", found, "--insecure-discovery"]);
        },
        TEST_MS,
      );

      test(
        "a grpc-proxy speaks TLS to both sides, to a name and to what DNS finds",
        async () => {
          const flags = [...asServer("server-proxy"), ...asClient("proxy-front")];
          const page = (path: string) => async (address: string) => {
            const answer = await fetch(`https://${address}${path}`, { tls, keepalive: false });
            return await answer.text();
          };
          const metrics = await through(
            ["grpc-proxy", "start", named(), ...flags],
            page("/metrics"),
          );
          expect(metrics).toContain("\netcd_server_has_leader 1\n");
          const health = await through(["grpc-proxy", "start", found, ...flags], page("/health"));
          expect(health).toContain('"health":"true"');
        },
        TEST_MS,
      );
    });
  }
});
