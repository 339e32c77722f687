import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeAuthority } from "../../../test/support/certificates.ts";
import { FakeMember } from "../../client/testing/fake-member.ts";
import { BunClock } from "../../io/bun/index.ts";
import { silentLogger } from "../../io/index.ts";
import { runCommand } from "../args/index.ts";
import type { ProxyContext } from "./context.ts";
import { proxyProgram } from "./index.ts";
import { listenAddress } from "./listen-addresses.ts";

const directory = mkdtempSync(join(tmpdir(), "cairn-proxy-"));
const member = await FakeMember.start((_name, _request, call) => call.answer({}));
afterAll(() => {
  member.stop();
  rmSync(directory, { recursive: true });
});

/** Runs a proxy that a signal ends at once, and returns what it says. */
async function run(kind: string, ...flags: readonly string[]): Promise<string> {
  let said = "";
  const output = { write: (data: string | Uint8Array) => (said += data) };
  const io = { stdin: (async function* () {})(), stdout: output, stderr: output };
  const context = {
    io,
    environment: {},
    output: "3.7",
    clock: new BunClock(),
    log: silentLogger,
    onInterrupt(stop: () => void) {
      setTimeout(stop, 1);
      return () => {};
    },
  } as unknown as ProxyContext;
  const given = flags.some((flag) => flag.startsWith("--endpoints"))
    ? flags
    : [`--endpoints=${member.endpoint}`, ...flags];
  await runCommand(
    proxyProgram,
    [kind, "start", "--listen-addr=127.0.0.1:0", ...given],
    context,
    io,
  );
  return said;
}

test.each(["gateway", "grpc-proxy"])("%s is ended by a signal without an error", async (kind) => {
  expect(await run(kind)).toBe("");
});

test.each([
  ["gateway", "--listen-addr=127.0.0.1", "invalid --listen-addr 127.0.0.1: expected host:port"],
  ["gateway", "--listen-addr=::1:23790", "invalid --listen-addr ::1:23790: expected host:port"],
  ["grpc-proxy", "--listen-addr=127.0.0.1", "invalid --listen-addr 127.0.0.1: expected host:port"],
  [
    "grpc-proxy",
    "--metrics-addr=127.0.0.1:1",
    "invalid --metrics-addr 127.0.0.1:1: expected http:",
  ],
  ["grpc-proxy", "--endpoints=", "etcdclient: no available endpoints"],
  ["grpc-proxy", "--cert-file=a.crt", "KeyFile and CertFile must both be present"],
  ["grpc-proxy", "--trusted-ca-file=ca.crt", "--trusted-ca-file requires --cert-file"],
  ["grpc-proxy", "--trusted-ca-file=ca.crt --auto-tls", "--trusted-ca-file requires --cert-file"],
  ["grpc-proxy", "--client-crl-file=a.crl", "--client-crl-file requires --trusted-ca-file"],
])("%s %s is refused with the cause", async (kind, flag, why) => {
  expect(await run(kind, ...flag.split(" "))).toStartWith(`Error: ${why}`);
});

test("a port in use and an old TLS version are told in etcd's words", async () => {
  const address = `--listen-addr=${member.endpoint}`;
  for (const kind of ["gateway", "grpc-proxy"]) {
    expect(await run(kind, address)).toBe(
      `Error: listen tcp ${member.endpoint}: bind: address already in use\n`,
    );
  }
  const { cert, key } = await (await makeAuthority()).issue("server");
  const files = { "cert-file": cert, "key-file": key };
  const flags = Object.entries(files).map(([name, text]) => {
    const path = join(directory, name);
    writeFileSync(path, text);
    return `--${name}=${path}`;
  });
  expect(await run("grpc-proxy", ...flags, "--tls-min-version=TLS1.1")).toContain(
    'unexpected TLS version "TLS1.1"',
  );
});

test("an address without a host names none, so that the system takes all interfaces", () => {
  expect(listenAddress(":23790")).toEqual({ host: "", port: 23_790 });
  expect(listenAddress("localhost:1")).toEqual({ host: "127.0.0.1", port: 1 });
});
