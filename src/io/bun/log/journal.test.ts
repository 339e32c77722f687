import { expect } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needs } from "../../../../test/support/marks.ts";
import { datagramReceiver } from "../testing/datagram-receiver.ts";
import { writeToJournal } from "./journal.ts";

needs("a Linux kernel").test("a line arrives with its priority", () => {
  const directory = mkdtempSync(join(tmpdir(), "cairn-journal-"));
  const path = join(directory, "socket");
  const receive = datagramReceiver(path);
  const line = '{"level":"warn","ts":"x","caller":"server/member","msg":"slow\\nfsync"}';
  writeToJournal(`${line}\n`, "warn", "server/member", path);
  const entry = receive()!.split("\n");
  expect(entry.slice(0, 3)).toEqual([`MESSAGE=${line}`, "PRIORITY=4", "PACKAGE=server"]);
  expect(entry[3]).toStartWith("SYSLOG_IDENTIFIER=");
  rmSync(directory, { recursive: true });
});
