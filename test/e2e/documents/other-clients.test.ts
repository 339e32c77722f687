// The Python programs and Patroni's settings in the manual work against the member with mutual TLS that it starts.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { long, needs } from "../../support/marks.ts";
import { blocksIn } from "./command-blocks.ts";
import { MEMBER_OF_THE_GUIDE } from "./steps.ts";
import { terminalRequirements, UserTerminal } from "./user-terminal.ts";

const PAGE = "docs/guides/other-clients.md";
const [gateway, http] = blocksIn("python", PAGE);

function testClients() {
  let terminal;
  const python = (program) => terminal.type(`/usr/bin/python3 <<'END'\n${program}\nEND`);
  beforeAll(async () => {
    terminal = new UserTerminal();
    await terminal.type(MEMBER_OF_THE_GUIDE);
  });
  afterAll(() => terminal.close());

  test("etcd3gw writes and reads a key", async () => {
    expect(await python(gateway)).toContain("[b'hello']");
  });

  test("Patroni takes its leader lock", async () => {
    const { etcd3 } = Bun.YAML.parse(blocksIn("yaml", PAGE)[0]);
    const node = { scope: "db", name: "a", ttl: 900, loop_wait: 300, retry_timeout: 60 };
    const output = await python(`import sys
sys.path.insert(0, "${join(Bun.which("patroni"), "../../lib/python3/dist-packages")}")
from patroni.dcs.etcd3 import Etcd3
print("leader:", Etcd3(${JSON.stringify({ ...node, ...etcd3 })}).attempt_to_acquire_leader())`);
    expect(output).toContain("leader: True");
  });

  test("the HTTP API identifies the user once authentication is enabled", async () => {
    await terminal.type(`export ETCDCTL_ENDPOINTS=https://localhost:2379
etcdctl del greeting; etcdctl user add root --no-password; etcdctl user grant-role root root; etcdctl auth enable`);
    expect(await python(http)).toMatch(/^hello$/m);
  });
}

// Debian's Python packages are installed together with Patroni.
long.describe("other clients", () =>
  needs(...terminalRequirements()).describe("with mutual TLS", () =>
    needs("patroni").describe("from Python", testClients),
  ),
);
