import { expect, test } from "bun:test";
import { SteppedClock } from "../../io/testing/stepped-clock.ts";
import { finish } from "./finish.ts";
import { forbidBootstrap } from "./last-copy.ts";
import { prepare } from "./prepare.ts";

const POD = {
  metadata: { name: "a-0", labels: { "app.kubernetes.io/name": "cairn", "cairn/cluster": "a" } },
  spec: { containers: [] },
  status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] },
};
const STATEFUL_SET = {
  metadata: {},
  spec: { replicas: 1 },
  status: { updateRevision: "new" },
};
const STOPPED = "the member was stopped";
const leader = (lag) => `etcd_server_is_leader 1\ncairn_archive_lag_seconds ${lag}\n`;

/** Runs a hook on a single member without a volume, whose pages depend on the seconds since the start. */
function run(step, paused, pageAt) {
  const clock = new SteppedClock(0);
  const kubernetes = {
    pods: async () => [POD],
    get: async () => STATEFUL_SET,
    allowsPatch: async () => true,
    applyConfigMap: () => Promise.reject(new Error(STOPPED)),
    evict: () => Promise.reject(new Error(STOPPED)),
  };
  const release = { name: "a", size: 1, certificates: [], hasVolumes: false, paused };
  const page = async () => pageAt(clock.monotonicMs() / 1000);
  const outcome = step({ release, kubernetes, clock, page, log() {} }).catch(
    (error) => error.message,
  );
  return clock.advanceDuring(outcome, 500);
}

test.each([
  ["the archive is failing", (now) => leader(now + 5), "an archive lag of"],
  [
    "the last write is not in the lag yet",
    (now) => leader(Math.max(0, now - 0.5)),
    "an archive lag of",
  ],
  [
    "an object is missing",
    () => `${leader(0)}cairn_archive_objects_missing 1\n`,
    "objects_missing",
  ],
  ["the member does not respond", () => "", "no member responds"],
  ["the archive recovers", (now) => leader(now < 9 ? now + 5 : 0), STOPPED],
  ["clients keep writing", () => leader(0.9), STOPPED],
  ["the member is empty", () => "this member has no data: waiting", STOPPED],
])("a pause and a restart when %s", async (_, pageAt, outcome) => {
  expect(await run(prepare, true, pageAt)).toContain(outcome);
  expect(await run(finish, false, pageAt)).toContain(outcome);
});

test("members without volumes are forbidden to bootstrap once one of them has been ready", async () => {
  const appliedFor = async (hasVolumes, pods, data = {}) => {
    const applied = [];
    const kubernetes = {
      get: async (_, name) => ({ metadata: { name, uid: "uid" }, data }),
      applyConfigMap: async (_, fields) => applied.push(fields),
    };
    await forbidBootstrap({ release: { name: "a", hasVolumes }, kubernetes }, pods);
    return applied;
  };
  const data = { ETCD_FORBID_BOOTSTRAP: "true" };
  const metadata = { name: "a-forbid-bootstrap", ownerReferences: [{ name: "a-members" }] };
  expect(await appliedFor(false, [POD])).toMatchObject([{ metadata, data }]);
  // This is a paused release of chart 0.4.0.
  expect(await appliedFor(false, [], data)).toMatchObject([{ metadata, data }]);
  expect(await appliedFor(false, [{ ...POD, status: { phase: "Pending" } }])).toEqual([]);
  expect(await appliedFor(true, [POD])).toEqual([]);
});

test("a rollout fails at once if an updated member has found the archive empty", async () => {
  const labels = { "controller-revision-hash": "new" };
  const pod = { metadata: { name: "a-0", labels }, status: { phase: "Running" } };
  const kubernetes = { pods: async () => [pod], get: async () => STATEFUL_SET };
  const release = { name: "a", size: 1, certificates: [], hasVolumes: false };
  const page = async () => "this member has no data: waiting, because --forbid-bootstrap is set";
  const clock = new SteppedClock(0);
  const outcome = finish({ release, kubernetes, clock, page, log() {} }).catch(String);
  expect(await clock.advanceDuring(outcome, 500)).toContain("a-0 has found an empty archive");
});
