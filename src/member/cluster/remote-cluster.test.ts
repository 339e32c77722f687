// Tests the answers of other members about their cluster, including useless ones.
import { expect, test } from "bun:test";
import { type Logger, pause } from "../../io/index.ts";
import { timeUntilSettled } from "../../io/testing/settle.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import type { PeerPage, PeerPageFailure } from "../../peer/index.ts";
import { askRemoteCluster, type RemoteQuestion, readCluster } from "./remote-cluster.ts";

// Answer of a real member.
const MEMBERS =
  '[{"id":3386482507572500896,"peerURLs":["http://127.0.0.1:47120"],"name":"c"},' +
  '{"id":3391600068722843137,"peerURLs":["http://127.0.0.1:47110"],"name":"b","clientURLs":["http://127.0.0.1:47111"]},' +
  '{"id":5261522835437705619,"peerURLs":["http://127.0.0.1:47100"],"name":"a}\\"{",' +
  '"clientURLs":["http://127.0.0.1:47101"]}]';
const VERSION = '{"etcdserver":"3.7.0","etcdcluster":"3.5.0","storage":"3.7.0","cairn":"0.1.0"}';
const ETCD_VERSION = '{"etcdserver":"3.5.30","etcdcluster":"3.5.0"}';

function page(body: string, id = "c961db4cb2cf6f18", status = 200): PeerPage {
  return { status, headers: new Map([["x-etcd-cluster-id", id]]), body };
}

async function ask(
  state: RemoteQuestion["state"],
  answers: Record<string, PeerPage | PeerPageFailure>,
) {
  const clock = new SimClock();
  const asked: string[] = [];
  const warnings: unknown[] = [];
  const warn: Logger["warn"] = (message, fields) => warnings.push([message, fields]);
  const logger: Logger = { debug() {}, info() {}, warn, error() {} };
  const question: RemoteQuestion = {
    state,
    ownUrls: ["http://127.0.0.1:47120"],
    otherUrls: ["http://127.0.0.1:47110", "http://127.0.0.1:47100"],
    timeoutMs: 10_000,
    lookup: async (host) => host,
    fetch: async (url, path, timeoutMs) => {
      asked.push(`${url.slice(-5)}${path} ${timeoutMs}`);
      const response = answers[`${url.slice(-5)}${path}`] ?? { error: "connection refused" };
      await pause(clock, response.delayMs ?? 0);
      return response;
    },
    clock,
    logger,
  };
  const result = askRemoteCluster(question);
  const elapsedMs = await timeUntilSettled(clock, result);
  return { cluster: await result, asked, warnings, elapsedMs };
}

const UNSTARTED = page(MEMBERS.replace(',"name":"c"', ""));
const SILENT = { error: "i/o timeout", delayMs: 10_000 };

test.each([
  [47100, 47110, 0, 2000],
  [47110, 47100, 0, 1000],
  [47100, 47110, 4000, 10_000],
])(
  "a join gives silent peer %d a grace period after %d responds in %d ms",
  async (silent, other, delayMs, expectedMs) => {
    const { cluster, elapsedMs } = await ask("existing", {
      [`${silent}/members`]: SILENT,
      [`${silent}/version`]: SILENT,
      [`${other}/members`]: { ...UNSTARTED, delayMs },
      [`${other}/version`]: { ...page(VERSION), delayMs },
    });
    expect([...cluster.versions.values()]).toContain("3.5.0");
    expect(elapsedMs).toBe(expectedMs);
  },
);

test("a join waits for a slow peer while the other responses are not enough", async () => {
  const undecided = await ask("existing", {
    "47100/members": page(MEMBERS),
    "47100/version": page(VERSION.replace("3.5.0", "not_decided")),
    "47110/version": { ...page(VERSION), delayMs: 9000 },
  });
  expect([...undecided.cluster.versions.values()]).toContain("3.5.0");
  // This member is a learner, so it does not count towards the quorum.
  const withoutQuorum = await ask("existing", {
    "47100/members": page(MEMBERS.replace('"name":"c"', '"isLearner":true')),
    "47110/members": { ...page(MEMBERS), delayMs: 9000 },
  });
  expect(withoutQuorum.cluster.members[0].name).toBe("c");
});

test("askRemoteCluster queries all peers for the member list, and then for their versions", async () => {
  const { cluster, asked, warnings } = await ask("existing", {
    "47110/members": page(MEMBERS),
    "47110/version": page(VERSION),
  });
  expect(asked).toEqual([
    "47100/members 10000",
    "47110/members 10000",
    "47110/version 10000",
    "47100/version 10000",
  ]);
  expect(cluster?.clusterId).toBe(0xc961db4cb2cf6f18n);
  expect(cluster?.members.map(({ id, name }) => [id, name])).toEqual([
    [3386482507572500896n, "c"],
    [3391600068722843137n, "b"],
    [5261522835437705619n, 'a}"{'],
  ]);
  expect([...cluster!.versions!]).toEqual([
    [3391600068722843137n, "3.5.0"],
    [5261522835437705619n, { error: "connection refused" }],
  ]);
  expect(warnings).toEqual([
    [
      "failed to get cluster response",
      { address: "http://127.0.0.1:47100/members", error: "connection refused" },
    ],
  ]);
});

test("askRemoteCluster believes anybody who knows that this member ran before", async () => {
  const unnamed = MEMBERS.replace(',"name":"c"', "");
  const lagging = { "47100/members": page(unnamed), "47100/version": page(VERSION) };
  const ownName = async (other: PeerPage) => {
    const { cluster, asked } = await ask("existing", { ...lagging, "47110/members": other });
    expect(asked).toContain("47110/members 10000");
    return cluster!.members[0]!.name;
  };
  expect(await ownName(page(MEMBERS))).toBe("c");
  expect(await ownName(page(unnamed))).toBe("");
  expect(await ownName(page(MEMBERS, "abc"))).toBe("");
  expect(await ownName(page("", "", 404))).toBe("");
  const { warnings } = await ask("existing", { ...lagging, "47110/members": { error: "timeout" } });
  expect(warnings).toEqual([
    [
      "failed to check whether this member has run before",
      { address: "http://127.0.0.1:47110/members", error: "timeout" },
    ],
  ]);
});

test.each([
  ["all others run etcd", { 47100: ETCD_VERSION, 47110: ETCD_VERSION }, "47110"],
  ["one runs etcd, one is down", { 47100: ETCD_VERSION }, "47100"],
  ["one runs cairn", { 47100: ETCD_VERSION, 47110: VERSION }, null],
  ["a proxy answers, one is down", { 47100: "<html>welcome</html>" }, null],
  ["all are down", {}, null],
])("askRemoteCluster names a member that runs etcd: %s", async (_, versions, port) => {
  const pages = Object.entries(versions).map(([at, text]) => [`${at}/version`, page(text)]);
  const answers = { "47100/members": page(MEMBERS), ...Object.fromEntries(pages) };
  const peerUrl = `http://127.0.0.1:${port}`;
  for (const state of ["new", "existing"] as const) {
    const { cluster } = await ask(state, answers);
    expect(cluster?.etcdMember).toEqual(port === null ? undefined : { peerUrl, version: "3.5.30" });
  }
});

test("askRemoteCluster of a new member waits shortly and needs no answer", async () => {
  const { cluster, asked, warnings } = await ask("new", {});
  expect(cluster).toBeUndefined();
  expect(asked).toEqual(["47100/members 1000", "47110/members 1000"]);
  expect(warnings).toEqual([]);
});

test("askRemoteCluster passes over answers that are no cluster", async () => {
  const { cluster, warnings } = await ask("existing", {
    "47100/members": page("404 page not found\n", "", 404),
    "47110/members": page("[1]"),
  });
  expect(cluster).toBeUndefined();
  expect(warnings.map((warning) => (warning as [string, { error: string }])[1].error)).toEqual([
    "status 404",
    "the response is not a list of members",
  ]);
});

test.each([
  [page(MEMBERS, ""), '"" is not a valid ID'],
  [page(MEMBERS, "10000000000000000"), '"10000000000000000" is not a valid ID'],
  [page("{}"), "the response is not a list of members"],
  [page('[{"id":1}'), "the response is not a list of members"],
  [page('[{"id":"x"}]'), "the response is not a list of members"],
  [page('[{"id":0}]'), "the response is not a list of members"],
])("readCluster says why an answer is none: %#", (answer, error) => {
  expect(readCluster(answer)).toHaveProperty("error", error);
});
