// The commands that cairn prints about one store run in a shell whose variables name another, which must not change.
import { afterAll, expect } from "bun:test";
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { shellWord } from "../../../src/base/shell-word.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";
import {
  memberFlags,
  newDirectory,
  removeServerDirectories,
  run,
  start,
} from "../../support/server-process.ts";
import { until } from "../../support/until.ts";
import { S3StandIn } from "./s3-stand-in.ts";

const ARCHIVE = "s3://bucket/a store?region=eu-west-1";

afterAll(removeServerDirectories);

/** Runs a line in a shell, and returns its output. */
async function shell(line, environment, cwd, expectedCode = 0) {
  const bin = newDirectory();
  const program = cairnCommand("archive").slice(0, -1).map(shellWord).join(" ");
  writeFileSync(`${bin}/cairn`, `#!/bin/sh\nexec ${program} "$@"\n`, { mode: 0o755 });
  const ended = await runProgram({
    cmd: ["sh", "-c", line],
    environment: { ...environment, PATH: `${bin}:${process.env.PATH}` },
    cwd,
    limitMs: WAIT_MS,
  });
  expect(ended, line).toMatchObject({ code: expectedCode });
  return ended.stdout;
}

/** Starts a member, calls `use` with functions that write and read a key, and stops the member. */
async function withMember(flags, environment, use) {
  const member = await start(flags, environment);
  const url = `${flags[1].split("=")[1]}/kv/key`;
  const put = (body) => until(async () => (await fetch(url, { method: "PUT", body })).ok);
  const get = async () => {
    await until(async () => (await fetch(url)).ok);
    return (await fetch(url)).text();
  };
  await use(put, get);
  await member.stop();
}

long.test.concurrent.each(["a flag", "a variable"])(
  "the repair of a corrupt end and the undo of a rollback reach the service that %s has chosen",
  async (choice) => {
    await using own = new S3StandIn();
    await using other = new S3StandIn();
    const directory = newDirectory();
    writeFileSync(`${directory}/key`, Buffer.alloc(32, 1).toString("base64"));
    const isFlag = choice === "a flag";
    const { environment } = isFlag ? other : own;
    const endpoint = isFlag ? [`--archive-endpoint=${own.environment.AWS_ENDPOINT_URL}`] : [];
    const flags = [...(await memberFlags()), "--in-memory", `--archive=${ARCHIVE}`, ...endpoint];
    flags.push("--archive-sync", `--archive-key-file=${directory}/key`);
    let intact;
    await withMember(flags, environment, async (put) => {
      for (const value of ["first", "second"]) await put(value);
      intact = own.names("/log/").at(-1);
      await put("lost");
    });
    // The other service has the same archive, so a misdirected command would succeed there.
    other.objects = structuredClone(own.objects);
    const before = structuredClone(other.objects);
    const otherShell = {
      ...other.environment,
      ETCD_ARCHIVE: "s3://production",
      AWS_ENDPOINT_URL_S3: other.environment.AWS_ENDPOINT_URL,
    };
    const paste = (text) => shell(/run: (.*--yes[^"\n]*)/.exec(text)[1], otherShell, "/");

    for (const name of own.names("/merged/")) own.objects.delete(name);
    for (const name of own.names("/log/").filter((each) => each > intact))
      own.objects.get(name).body[60] ^= 1;
    const refused = await run("cairn", flags, environment);
    expect(refused.code).toBe(1);
    expect(await paste(refused.stderr)).toContain("The writes after revision 3 (");
    await withMember(flags, environment, async (put, get) => {
      expect(await get()).toBe("second");
      await put("third");
    });

    const rollback = `cairn archive rollback '${ARCHIVE}' --revision 2 --yes --archive-key-file key`;
    await paste(await shell([rollback, ...endpoint].join(" "), environment, directory));
    await withMember(flags, environment, async (_, get) => expect(await get()).toBe("third"));
    expect(other.objects).toEqual(before);
  },
);

long.test(
  "the rescue that repair prints for a relative directory reads that directory",
  async () => {
    const [own, other] = [newDirectory(), newDirectory()];
    const flags = await memberFlags();
    await withMember([...flags, `--data-dir=${own}/data`], {}, (put) => put("own"));
    cpSync(`${own}/data`, `${other}/data`, { recursive: true });
    await withMember([...flags, `--data-dir=${other}/data`], {}, (put) => put("other"));
    const contents = () =>
      readdirSync(`${other}/data`, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map(({ parentPath, name }) => Bun.hash(readFileSync(`${parentPath}/${name}`)));
    const before = contents();

    rmSync(`${own}/data/member/wal`, { recursive: true });
    const report = await shell("cairn util repair --data-dir data", {}, own, 1);
    const otherShell = { ETCD_DATA_DIR: `${other}/data`, ETCDCTL_ENDPOINTS: `${other}/data` };
    await shell(/cairn util snapshot restore .*/.exec(report)[0], otherShell, other);
    expect(await shell("cairn util get NEW_DIR key", {}, other)).toBe("key\nown\n");
    expect(contents()).toEqual(before);
  },
);
