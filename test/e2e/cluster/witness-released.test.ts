// The disks and the witness that release 0.16.0 left behind. test/support/fixtures/released has a README.

import { expect } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { freePort } from "../../support/cluster/ports.ts";
import { long } from "../../support/marks.ts";
import { MemberProcess } from "../../support/member-process.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { until } from "../../support/until.ts";

const PACKED = join(repositoryDirectory, "test/support/fixtures/released/10cdd52/pair.tar.gz");
const KEYS = ["before", "without-m2", "together", "without-m1"];

/** Unpacks the pair. A mark names its location, so that it is not mistaken for a copy, and must name the new one. */
function unpack(directory) {
  expect(Bun.spawnSync(["tar", "-xzf", PACKED, "-C", directory]).exitCode).toBe(0);
  const root = join(directory, "share");
  const marks = [...new Bun.Glob("witness/*/members/*").scanSync({ cwd: root, absolute: true })];
  for (const path of marks)
    writeFileSync(path, readFileSync(path, "utf8").replace("/tmp/pair/share", root));
  return () => marks.map((path) => readFileSync(path, "utf8"));
}

/** The peer URLs are sockets in the working directory, so they need no particular port. */
async function start(directory, name) {
  const [url, peer] = [`http://127.0.0.1:${await freePort()}`, `unix://${name}:2380`];
  const flags = [
    `--name=${name}`,
    `--data-dir=${name}`,
    `--witness=file://${directory}/share`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  ];
  const command = [...cairnCommand("server"), ...flags];
  const child = new MemberProcess({ command, directory, logPath: join(directory, `${name}.log`) });
  const get = (path) =>
    fetch(`${url}${path}`).then(
      (response) => (response.ok ? response.text() : null),
      () => null,
    );
  return {
    get,
    status: async () => JSON.parse(await get("/status")),
    kill: () => child.kill(),
    [Symbol.asyncDispose]: () => child.kill(),
  };
}

async function expectKeys(member) {
  await until(async () => (await member.get("/kv/before")) !== null);
  const values = await Promise.all(KEYS.map((key) => member.get(`/kv/${key}`)));
  expect(values).toEqual(KEYS.map((key) => `value of ${key}`));
}

long.test(
  "a pair of 0.16.0 waits for its holder, has every key, and continues its series",
  async () => {
    const directory = mkdtempSync(join(tmpdir(), "cairn-pair-"));
    using _ = { [Symbol.dispose]: () => rmSync(directory, { recursive: true, force: true }) };
    const readMarks = unpack(directory);
    const marks = readMarks();
    expect(marks).toHaveLength(2);

    await using outdated = await start(directory, "m1");
    await until(async () => (await outdated.status())?.witness.state === "held");
    const waiting = await outdated.status();
    expect(waiting.hasLeader).toBe(false);
    await outdated.kill();

    await using holder = await start(directory, "m2");
    await expectKeys(holder);
    expect((await holder.status()).memberId).toBe(waiting.witness.holder);

    await using returned = await start(directory, "m1");
    await until(async () => (await returned.status())?.witness.state === "ready");
    await holder.kill();
    await expectKeys(returned);
    expect(readMarks()).toEqual(marks);
    const position = JSON.parse(readFileSync(join(directory, "m1/member/witness.json"), "utf8"));
    expect(position.generation).toBe(0);
    expect(
      readdirSync(join(directory, "share", position.series, "records")).length,
    ).toBeGreaterThan(4);
  },
);
