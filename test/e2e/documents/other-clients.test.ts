// The Python programs and Patroni's settings in the manual work against the member with mutual TLS that it starts.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { long, needs } from "../../support/marks.ts";
import { complaints } from "../../support/other-program.ts";
import { repositoryDirectory } from "../../support/reference.ts";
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

  needs("go-with-etcd").test("etcd's Go client writes a key", async () => {
    const page = readFileSync(join(repositoryDirectory, PAGE), "utf8");
    const imports = page.match(/(?<=`)[^`]*"go\.etcd\.io[^`]*(?=`)/g).join("; ");
    // Debian's sources are not modules, so that package's path lacks the version.
    const source = `package main
      import ("context"; ${imports.replace("pkg/v3/", "pkg/")})
      func put(ctx context.Context) error { ${blocksIn("go", PAGE)[0]}\n return err }
      func main() { if err := put(context.Background()); err != nil { panic(err) } }`;
    // The terminal may not see the compiler's files.
    const [, home] = /home=(\/\S+)/.exec(await terminal.type("echo home=$HOME"));
    writeFileSync(join(home, "put.go"), source);
    expect(complaints(["go-with-etcd", "build", "put.go"], home)).toBe("");
    const etcdctl = "etcdctl --endpoints=https://localhost:2379";
    const commands = `${etcdctl} del greeting; ./put; ${etcdctl} get greeting`;
    expect(await terminal.type(commands)).toMatch(/^hello$/m);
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

  test("both APIs identify the user once authentication is enabled", async () => {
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
