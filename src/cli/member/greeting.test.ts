import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { allowsHints, commandOf, greetingOf, otherPortsOf } from "./greeting.ts";

const greet = (
  url: string,
  program = "cairn",
  environment = {},
  console: "auto" | "off" = "auto",
) =>
  greetingOf(
    { "listen-client-urls": [url], console, "enable-grpc-gateway": true },
    program,
    environment,
  );

test("the command to try belongs to the one that started the member", () => {
  expect(greet("http://localhost:2379", "bun", { npm_lifecycle_event: "start" })).toBe(
    "cairn listens on http://localhost:2379. Press Ctrl-C to stop it.\n" +
      "In a browser: http://localhost:2379/console\n" +
      "In another terminal: npm run --silent ctl -- put greeting hello\n",
  );
  const url = "http://localhost:2379";
  expect(greet(url, "cairn", {}, "off")).not.toContain("browser");
  expect(greet(url, "./cairn")).toContain("terminal: ./cairn ctl put");
  const bunStart = { npm_lifecycle_event: "start", npm_config_user_agent: "bun/1.5.0 npm/?" };
  expect(greet(url, "bun", bunStart)).toContain("terminal: bun run --silent ctl put");
});

test("the command of an npm package is named by its path, never by a name in a registry", () => {
  const project = mkdtempSync(join(tmpdir(), "cairn-greeting-"));
  const executable = join(project, "node_modules/.pnpm/cairn-kv/node_modules/cairn-kv/lib/cairn");
  expect(commandOf("cairn", executable)).toBe("cairn");
  mkdirSync(join(project, "node_modules/.bin"), { recursive: true });
  writeFileSync(join(project, "node_modules/.bin/cairn"), "");
  expect(commandOf("cairn", executable)).toBe(join(project, "node_modules/.bin/cairn"));
  rmSync(project, { recursive: true });
  expect(greet("http://localhost:2379", "cairn", { npm_lifecycle_event: "npx" })).not.toContain(
    "npx",
  );
});

test("another address is named, and none that stands for all", () => {
  expect(greet("http://0.0.0.0:12379")).toContain("--endpoints=http://127.0.0.1:12379 put");
  expect(greet("http://[::]:2379")).toContain("terminal: cairn ctl put");
});

test("with TLS no command is given that would fail", () => {
  expect(greet("https://10.0.0.1:2379")).toBe(
    "cairn listens on https://10.0.0.1:2379. Press Ctrl-C to stop it.\n",
  );
});

test("beside an etcd with the same ports, others are named", () => {
  const problem = "listen tcp 127.0.0.1:2380: bind: address already in use";
  const config = {
    "listen-client-urls": ["http://localhost:2379"],
    "listen-peer-urls": ["http://localhost:2380"],
  };
  const hint = otherPortsOf(config, problem, { npm_lifecycle_event: "start" });
  expect(hint).toContain(
    "To use different ports: npm start -- --listen-client-urls=http://localhost:12379 ",
  );
  expect(otherPortsOf(config, problem, {})).toContain(
    "To use different ports, add: --listen-client-urls",
  );
  expect(otherPortsOf(config, "no space left on device", {})).toBe("");
  const own = { ...config, "listen-peer-urls": ["http://10.0.0.1:2380"] };
  expect(otherPortsOf(own, problem, {})).toBe("");
});

test("hints appear neither in a JSON log nor under the name etcd", () => {
  expect(allowsHints({ "log-format": "console" }, "cairn")).toBeTrue();
  expect(allowsHints({ "log-format": "json" }, "cairn")).toBeFalse();
  expect(allowsHints({ "log-format": "console" }, "/usr/bin/etcd")).toBeFalse();
});
