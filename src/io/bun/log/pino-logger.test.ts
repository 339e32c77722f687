import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createLogger, type LogOptions, type RootLogger } from "./pino-logger.ts";

/** Returns the written text, with TIME for the times. */
function written(format: LogOptions["format"], use: (log: RootLogger) => void): string {
  const directory = mkdtempSync(join(tmpdir(), "cairn-log-"));
  const path = join(directory, "log");
  use(createLogger({ level: "info", format, outputs: [path] }));
  const text = readFileSync(path, "utf8");
  rmSync(directory, { recursive: true });
  return text.replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}(?:Z|[+-]\d{4})/g, "TIME");
}

const FIELDS = { id: 0x8e9e05c52164694dn, err: new Error('no "x"'), none: undefined, list: [1] };

test("lines have etcd's keys in etcd's order", () => {
  const fields = '"id":"8e9e05c52164694d","err":"no \\"x\\"","list":[1]';
  const use = (log: RootLogger): void => {
    log.named("raft").warn("a\nb", FIELDS);
    log.fatal("ends");
  };
  expect(written("json", use)).toBe(
    `{"level":"warn","ts":"TIME","caller":"raft","msg":"a\\nb",${fields}}\n` +
      '{"level":"fatal","ts":"TIME","caller":"cairn","msg":"ends"}\n',
  );
  expect(written("console", use)).toBe(
    `TIME\twarn\traft\ta\nb\t{${fields}}\nTIME\tfatal\tcairn\tends\n`,
  );
});

test("a new level counts for loggers that were there before", () => {
  const text = written("console", (log) => {
    const { info, debug } = log.named("raft");
    debug("1");
    log.setLevel("debug");
    debug("2", () => ({ made: true }));
    log.setLevel("panic");
    info("3", () => expect.unreachable());
  });
  expect(text).toBe('TIME\tdebug\traft\t2\t{"made":true}\n');
});

test("the directory of a rotated log is created", () => {
  const directory = mkdtempSync(join(tmpdir(), "cairn-log-"));
  try {
    const path = join(directory, "new", "member.log");
    const rotation = { sizeBytesMax: 1000, ageDaysMax: 0, backupsMax: 0 };
    createLogger({ level: "info", format: "json", outputs: [path], rotation }).info("hello");
    expect(readFileSync(path, "utf8")).toContain("hello");
  } finally {
    rmSync(directory, { recursive: true });
  }
});
