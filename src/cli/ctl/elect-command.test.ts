import { expect, test } from "bun:test";
import { errInvalidAuthToken, GrpcCode } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { useFakeCluster } from "../../client/testing/fake-cluster.ts";
import { runControl } from "./run-control.ts";

const { member } = useFakeCluster();
const key = utf8("e/a");

async function elect(...args) {
  const output = { stdout: "", stderr: "" };
  const sink = (name) => ({ write: (data) => (output[name] += Buffer.from(data)) });
  const io = { stdin: new Blob([]).stream(), stdout: sink("stdout"), stderr: sink("stderr") };
  const code = await runControl(["elect", ...args], {}, io);
  return { code, ...output };
}

test.each([
  ["is gone", []],
  ["was created again", [{ key, create_revision: 9 }]],
])("elect fails if etcd elects a candidate whose key %s", async (_what, kvs) => {
  const header = { revision: 9 };
  const endpoint = await member((name, _request, call) => {
    if (name === "LeaseGrant") call.answer({ ID: 10n, TTL: 60 });
    else if (name === "LeaseKeepAlive") call.send({ ID: 10n, TTL: 60 });
    else if (name === "Campaign") call.answer({ header, leader: { key, rev: 5, lease: 10n } });
    else call.answer({ header, kvs });
  });
  expect(await elect("e", "me", "--endpoints", endpoint)).toEqual({
    code: 1,
    stdout: "",
    stderr: "Error: elect: session expired\n",
  });
});

test("elect --listen prints each leader once, even one that campaigned before the last proclamation", async () => {
  const leaders = [
    ["first", 9],
    ["first", 9],
    ["second", 5],
  ];
  let logIns = 0;
  const endpoint = await member((name, { create_request }, call) => {
    const header = { revision: 9 };
    if (name === "Authenticate") return call.answer({ token: String(++logIns) });
    if (create_request) return call.send({ header, events: [{ type: 1, kv: { key } }] });
    if (name !== "Range") return;
    // The token expires whenever the leader changes.
    if (logIns + leaders.length < 4)
      return call.finish(GrpcCode.Unauthenticated, errInvalidAuthToken.message);
    if (leaders.length === 0) return call.finish(GrpcCode.PermissionDenied, "denied");
    const [value, mod_revision] = leaders.shift();
    call.answer({ header, kvs: [{ key, value: utf8(value), mod_revision }] });
  });
  const { stdout, stderr } = await elect("--listen", "e", "--endpoints", endpoint, "--user=u:p");
  expect([stdout, logIns]).toEqual(["e/a\nfirst\ne/a\nsecond\n", 4]);
  expect(stderr).toEndWith("denied\n");
});

test("elect --listen watches from the revision that it has read, and reads again after a compaction", async () => {
  const leaders = [
    ["first", 5],
    ["second", 20],
  ];
  const starts = [];
  const endpoint = await member((name, { create_request }, call) => {
    if (create_request) {
      starts.push(create_request.start_revision);
      return call.send({ canceled: true, compact_revision: 30 });
    }
    if (name !== "Range") return;
    if (leaders.length === 0) return call.finish(GrpcCode.PermissionDenied, "denied");
    const [value, revision] = leaders.shift();
    const kvs = [{ key, value: utf8(value), mod_revision: revision }];
    call.answer({ header: { revision: revision + 1 }, kvs });
  });
  const { stdout } = await elect("--listen", "e", "--endpoints", endpoint);
  expect([stdout, starts]).toEqual(["e/a\nfirst\ne/a\nsecond\n", [7, 22]]);
});
