// Over TLS, the `fetch` of Node and Deno shares one HTTP/2 connection. The client leaves it through options that are no
// part of a standard, so these tests notice when a runtime changes them.

import { afterAll, expect } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { writeLibrary } from "../../../build/client/main.ts";
import { makeAuthority } from "../../support/certificates.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { startMember } from "../../support/reference-etcd.ts";
import { runProgram } from "../../support/run-program.ts";

// Node gives up a silent connection by itself after two minutes, so the calls must time out before that.
const PROGRAM = `
import { connect } from "./client.js";
const [url, dropUrl, key] = process.argv.slice(2);
const kv = connect(url, { fetch, timeout: "50s" });
const { revision } = await kv.put(key, "before");
if (key.endsWith("get")) {
  await fetch(dropUrl);
  console.log((await kv.get(key)).value);
} else {
  const changes = kv.watch(key, { after: revision - 1, signal: AbortSignal.timeout(100_000) });
  await changes.next();
  await fetch(dropUrl);
  console.log((await changes.next()).value.entry.value);
}
process.exit(0);
`;
const COMMANDS = { node: ["node"], deno: ["deno", "run", "--allow-all"] };

const directory = mkdtempSync(join(tmpdir(), "cairn-silent-fetch-"));
const file = (name) => join(directory, name);
let member;
let ca;

long.beforeAll(async () => {
  const authority = await makeAuthority();
  const { cert, key } = await authority.issue("member");
  ca = authority.cert;
  for (const [name, text] of Object.entries({ ca, cert, key, "program.mjs": PROGRAM })) {
    writeFileSync(file(name), text);
  }
  writeFileSync(file("package.json"), '{ "type": "module" }');
  await writeLibrary("client", directory);
  const flags = [`--cert-file=${file("cert")}`, `--key-file=${file("key")}`];
  member = await startMember({ kind: "cairn", flags, directory, tls: { ca } });
}, TEST_MS);

afterAll(async () => {
  await member?.remove();
  rmSync(directory, { recursive: true, force: true });
});

/** Runs the program behind a TCP relay. On request, the relay drops all later data of its open connections. */
async function expectRecovery(runtime, call) {
  const sockets = [];
  const relay = createServer((front) => {
    const back = connect(member.ports.client, "127.0.0.1");
    front.pipe(back).pipe(front);
    for (const socket of [front, back]) sockets.push(socket.on("error", () => {}));
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  await using control = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch() {
      for (const socket of sockets) socket.unpipe();
      const url = `https://127.0.0.1:${member.ports.client}/kv/${runtime}-${call}`;
      return fetch(url, { method: "PUT", body: "after", tls: { ca } });
    },
  });
  const url = `https://127.0.0.1:${relay.address().port}`;
  const ended = await runProgram({
    cmd: [...COMMANDS[runtime], file("program.mjs"), url, control.url.href, `${runtime}-${call}`],
    environment: { NODE_EXTRA_CA_CERTS: file("ca"), DENO_CERT: file("ca"), DENO_DIR: directory },
    limitMs: TEST_MS,
  });
  for (const socket of sockets) socket.destroy();
  relay.close();
  expect(ended).toMatchObject({ code: 0, stdout: "after\n" });
}

for (const runtime of Object.keys(COMMANDS)) {
  long
    .needs(runtime)
    .test.concurrent(`a read on ${runtime} leaves a silent connection`, () =>
      expectRecovery(runtime, "get"),
    );
  long
    .needs(runtime)
    .test.concurrent(`a watch on ${runtime} leaves a silent connection`, () =>
      expectRecovery(runtime, "watch"),
    );
}
