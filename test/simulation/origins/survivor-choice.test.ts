// The choice between two survivors of five, one of which is a deposed leader with a longer log.

import { expect } from "bun:test";
import { decodePutRequest, encoded, encodePutRequest } from "../../../src/api/index.ts";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import {
  RECOVERY_PLAN,
  RECOVERY_PREVIEW,
  RECOVERY_REJECTED,
  RECOVERY_REQUEST,
} from "../../../src/base/member-paths.ts";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { STATUS_UNKNOWN_REQUEST } from "../../../src/server/requests/peer-requests.ts";
import { long } from "../../support/marks.ts";
import { expectNoViolation, runOnStage } from "../archive/stage-run.ts";
import { ClientCall } from "../clients/client-call.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";
import { Cluster } from "./cluster.ts";

const { test } = long;

const PENDING = decodePutRequest(encoded(encodePutRequest, { key: utf8("pending") }));
const pathOf = (name) => `${DATA_DIRECTORY}/member/${name}`;

function withSurvivors(isSelfManaged, run) {
  const script = async (stage) => {
    const cluster = new Cluster(stage, { size: 5, isSelfManaged });
    await cluster.start();
    await cluster.write();
    const { site, leader } = cluster;
    const deposed = leader.machine;
    const others = cluster.machines.filter((machine) => machine !== deposed);
    for (const machine of others) machine.isDeployed = false;
    for (const machine of others) machine.instance.kill();
    for (let count = 0; count < 50; count++) {
      leader.process.input(1, () => leader.member.api.kv.put(PENDING, new ClientCall(() => {})));
    }
    await cluster.flush();
    deposed.isDeployed = false;
    leader.kill();
    for (const machine of others) site.deploy(machine);
    await cluster.until("the next leader", () => site.leader()?.isServing === true);
    await cluster.write();
    const current = cluster.leader.machine;
    cluster.wipe(others.filter((machine) => machine !== current));
    await cluster.until("the loss of the quorum", () => site.leader() === undefined);
    site.deploy(deposed);
    await stage.sleep(10_000);
    const lastIndexOf = ({ instance }) => instance.member.node.raft.lastIndex;
    expect(lastIndexOf(deposed)).toBeGreaterThan(lastIndexOf(current));
    await run(cluster, deposed, current);
  };
  expectNoViolation(runOnStage({ seed: testSeed }, (stage) => ({ run: () => script(stage) })));
}

/** Requests a recovery, and returns the text of the file with which the member responds. */
async function response(cluster, { instance, disk }, name, isPreview = false) {
  const path = pathOf(name);
  instance.recoverQuorum();
  if (isPreview) disk.rename(pathOf(RECOVERY_REQUEST), pathOf(RECOVERY_PREVIEW));
  await cluster.until(name, () => disk.exists(path));
  const file = disk.open(path, { readOnly: true });
  const bytes = new Uint8Array(file.sizeBytes());
  file.readAt(bytes, 0, bytes.length, 0);
  file.close();
  return utf8Text(bytes);
}

test.each([false, true])(
  "the deposed leader names the other survivor (self-managed: %p)",
  (isManaged) =>
    withSurvivors(isManaged, async (cluster, deposed, current) => {
      expect(await response(cluster, deposed, RECOVERY_REJECTED)).toContain(
        `Run this command on ${current.name} instead. Stopping ${current.name} overrides`,
      );
      expect(await response(cluster, current, RECOVERY_PLAN)).toMatch(
        new RegExp(`term \\d+, entry \\d+.\nCompared: no log is more recent on ${deposed.name}`),
      );
      // A self-managed member would rejoin at once.
      if (!isManaged) await cluster.flush();
      cluster.keepOnly(current);
      await cluster.start();
      await cluster.check();
    }),
);

test("stopping the other survivor overrides the choice", () =>
  withSurvivors(false, async (cluster, deposed, current) => {
    await cluster.stop([current]);
    expect(await response(cluster, deposed, RECOVERY_PLAN)).toMatch(
      new RegExp(`Not compared: .*${current.name}`),
    );
  }));

test("a survivor that starts just after the request is still compared", () =>
  withSurvivors(false, async (cluster, deposed, current) => {
    await cluster.stop([current]);
    await cluster.flush();
    const rejection = response(cluster, deposed, RECOVERY_REJECTED);
    await cluster.flush();
    cluster.site.deploy(current);
    expect(await rejection).toContain(`${current.name} has a more recent log`);
  }));

test("a survivor of an earlier release causes only a warning", () =>
  withSurvivors(false, async (cluster, deposed, current) => {
    current.instance.member.edge.answerPeers("log-end", (_from, _body, respond) =>
      respond({ status: STATUS_UNKNOWN_REQUEST, body: utf8("unknown request") }),
    );
    expect(await response(cluster, deposed, RECOVERY_PLAN, true)).toContain(
      `Warning: the log of ${current.name} is unknown`,
    );
  }));

test("a survivor that joined while this member was down is compared", () => {
  const script = async (stage) => {
    const cluster = new Cluster(stage, {});
    for (const machine of cluster.machines) machine.flags = { "strict-reconfig-check": false };
    await cluster.start();
    const outdated = cluster.follower;
    const lost = cluster.machines.filter((machine) => machine !== outdated);
    await cluster.stop([outdated]);
    const added = await cluster.add();
    cluster.site.deploy(added);
    await cluster.until("the new member", () => added.instance?.isServing === true);
    await cluster.write();
    cluster.wipe(lost);
    cluster.site.deploy(outdated);
    await stage.sleep(10_000);
    expect(outdated.instance.member.state.membership.count()).toBe(3);
    expect(await response(cluster, outdated, RECOVERY_REJECTED)).toContain(
      `Run this command on ${added.name} instead`,
    );
  };
  expectNoViolation(runOnStage({ seed: testSeed }, (stage) => ({ run: () => script(stage) })));
});
