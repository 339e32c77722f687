// How a program treats a running member, which the test plays on the control socket.
import { afterEach, beforeEach, expect, mock, spyOn } from "bun:test";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { setImmediate } from "node:timers/promises";
import { needs } from "../../../test/support/marks.ts";
import { until } from "../../../test/support/until.ts";
import { CONTROL_SUFFIX, greetingOf } from "../../base/control-protocol.ts";
import { clock } from "./clock.ts";
import { identityOf } from "./directory-identity.ts";
import { readLines } from "./member-log.ts";
import * as privateMembers from "./private-member.ts";
import { attachSharedMember } from "./shared-member.ts";
import { prepareSocket, socketPathsOf } from "./socket-path.ts";

const { test } = needs("POSIX");
const backup = { archive: "s3://bucket/backup", keyFile: "" };

let directory;
let server;
let check;

beforeEach(() => {
  directory = realpathSync(mkdtempSync(`${tmpdir()}/cairn-shared-`));
  for (const file of ["snap/db", "wal/lock"]) {
    mkdirSync(`${directory}/member/${file.split("/")[0]}`, { recursive: true });
    writeFileSync(`${directory}/member/${file}`, "");
  }
  check = spyOn(privateMembers, "startPrivateMember").mockResolvedValue({ release() {} });
});
afterEach(() => {
  check.mockRestore();
  server.close();
  rmSync(directory, { recursive: true });
});

/** Lets a program that has lost its member attach to one with this archive. */
async function reattach(membersBackup, request) {
  const received = [];
  const early = Promise.withResolvers();
  let socket;
  server = createServer((accepted) => {
    socket = accepted;
    readLines(socket, (lines) => {
      received.push(...lines);
      if (lines.includes("close")) socket.end();
      if (lines.includes("replace")) early.reject(new Error("calls wait for a replacement"));
    });
    socket.write(`${greetingOf(membersBackup)}\nunix://member\n`);
  });
  const path = prepareSocket(socketPathsOf(directory, identityOf(directory)));
  await once(server.listen(path + CONTROL_SUFFIX), "listening");
  const attached = attachSharedMember(directory, { isRestart: true, historyMs: 1, ...request });
  const member = await Promise.race([attached, early.promise]);
  /** Resolves when the program has handled the line. */
  const send = async (line) => {
    const handled = new Promise((resolve) => (member.others.onChange = resolve));
    socket.write(`${line}\nothers 0\n`);
    await handled;
    await setImmediate();
  };
  return { member, received, send, [Symbol.asyncDispose]: member.release };
}

test.each([
  ["another archive", { ...backup, archive: "s3://bucket/other" }, backup],
  ["an archive that the program lacks", backup, undefined],
  ["no archive, like the program", undefined, undefined],
])("a running program keeps a member with %s", async (_, membersBackup, backup) => {
  const { member, received } = await reattach(membersBackup, { backup });
  await setImmediate();
  await member.release();
  expect(received).not.toContain("replace");
});

test("a running program replaces a member that has ended its backups", async () => {
  await using program = await reattach(undefined, { backup });
  await until(() => program.received.includes("replace"));
  expect(check).toHaveBeenCalledTimes(1);
});

test("a program that cannot succeed tries every minute, and reports that every ten", async () => {
  check.mockRejectedValue(new Error("denied"));
  const report = mock(() => true);
  await using program = await reattach(backup, { backup, report });
  using now = spyOn(clock, "monotonicMs");
  for (let ms = 0; ms <= 600_000; ms += 30_000) {
    now.mockReturnValue(ms);
    await program.send("orphaned");
  }
  expect(check).toHaveBeenCalledTimes(11);
  expect(report).toHaveBeenCalledTimes(2);
  expect(program.received).not.toContain("replace");
});

test("a program learns how long it must leave the next start to another one", async () => {
  await using program = await reattach(backup, { backup });
  expect(program.member.successorWaitMs()).toBeUndefined();
  await program.send("exiting 3000");
  expect(program.member.successorWaitMs()).toBe(3000);
});
