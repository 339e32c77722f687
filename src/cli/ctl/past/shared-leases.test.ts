import { expect, test } from "bun:test";
import { startControlMember } from "../testing/control-member.ts";

test("keys share their lease after a restore, also if an earlier run has written some", async () => {
  await using member = await startControlMember();
  const run = async (line) => {
    const { code, stdout, stderr } = await member.run(`cairn ${line}`);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const leases = async () =>
    [...(await run("get --prefix a/ -w fields")).matchAll(/"Lease" : (\d+)/g)].map(([, id]) => id);
  await run("put a/1 v --ttl 1h");
  const lease = BigInt((await leases())[0]).toString(16);
  const { revision } = JSON.parse(await run(`put a/2 v --lease ${lease} -w json`)).header;
  for (const first of ["a/1", "a/2"]) {
    // The moved keys take the lease along, so the restored ones need another.
    await run(first === "a/1" ? "move --prefix a/ b/ --yes" : "del --prefix a/");
    await run(`undelete --at ${revision} ${first} --yes`);
    await run(`undelete --at ${revision} --prefix a/ --yes`);
    const [one, other] = await leases();
    expect([other, BigInt(one).toString(16)]).toEqual([one, expect.not.stringMatching(lease)]);
  }
});

test("a restore leaves a key alone that differs only by a renewal of its shared lease", async () => {
  await using member = await startControlMember();
  const run = async (line) => (await member.run(`cairn ${line}`)).stdout;
  await run("put a/1 v --ttl 1h");
  const lease = BigInt(/"Lease" : (\d+)/.exec(await run("get a/1 -w fields"))[1]).toString(16);
  const { revision } = JSON.parse(await run(`put a/2 v --lease ${lease} -w json`)).header;
  await run("del a/2");
  await run(`lease keep-alive --once ${lease}`);
  for (let round = 0; round < 2; round++) await run(`restore --at ${revision} --yes`);
  expect(await run(`lease timetolive --keys ${lease}`)).toContain("a/2");
  expect(JSON.parse(await run("get a/2 -w json")).header.revision).toBe(revision + 2);
  // A key that is alone on its lease gets its earlier deadline back.
  const alone = JSON.parse(await run("put b v --ttl 1h -w json")).header.revision;
  await run("put b v --ttl 9h");
  expect(await run(`undelete b --at ${alone} --overwrite --yes`)).toContain("wrote 1 key");
});
