import { afterAll, expect, test } from "bun:test";
import { cairnCommand } from "../../support/cairn-command.ts";
import { CTL_TIMEOUTS, WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";
import { memberFlags, removeServerDirectories, start } from "../../support/server-process.ts";

afterAll(removeServerDirectories);

async function startWithSameId(...more) {
  const flags = await memberFlags();
  await start([...flags, ...more]);
  return flags.find((each) => each.startsWith("--listen-client-urls")).split("=")[1];
}

async function clusterFindings(...endpoints) {
  const cmd = [
    ...cairnCommand("ctl"),
    "doctor",
    "-w=json",
    `--endpoints=${endpoints}`,
    ...CTL_TIMEOUTS,
  ];
  const { findings } = JSON.parse((await runProgram({ cmd, limitMs: WAIT_MS })).stdout);
  return findings.filter(({ check }) => check === "cluster");
}

test("doctor tells two stores with one member ID from two endpoints of one member", async () => {
  const [one, other] = await Promise.all([startWithSameId(), startWithSameId()]);
  expect(await clusterFindings(one, new URL(one).host)).toEqual([]);
  expect(await clusterFindings(one, other)).toMatchObject([
    { severity: "fault", what: expect.stringContaining(`at ${[one, other].sort().join(" and ")}`) },
  ]);
});

long.test("doctor notes the force flag of a member with a peer", async () => {
  const endpoint = await startWithSameId("--force-new-cluster");
  const body = JSON.stringify({ peerURLs: ["http://127.0.0.1:1"], isLearner: true });
  expect((await fetch(`${endpoint}/v3/cluster/member/add`, { method: "POST", body })).ok).toBe(
    true,
  );
  const { reports } = await (await fetch(`${endpoint}/debug/vars?reports=own`)).json();
  expect(Object.values(reports)).toMatchObject([
    { hasForceFlag: true, pendingTests: expect.any(Array) },
  ]);
  const cmd = [...cairnCommand("ctl"), "doctor", `--endpoints=${endpoint}`, ...CTL_TIMEOUTS];
  const { stdout } = await runProgram({ cmd, limitMs: WAIT_MS });
  expect(stdout).toMatch(/^NOTE +m was started with --force-new-cluster/m);
});
