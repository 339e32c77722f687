import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { useFakeCluster } from "../../client/testing/fake-cluster.ts";
import { runControl } from "./run-control.ts";

const { member } = useFakeCluster();
const key = utf8("e/a");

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
  const output = { stdout: "", stderr: "" };
  const sink = (name) => ({ write: (data) => (output[name] += data) });
  const io = { stdin: new Blob([]).stream(), stdout: sink("stdout"), stderr: sink("stderr") };
  const code = await runControl(["elect", "e", "me", "--endpoints", endpoint], {}, io);
  expect([code, output]).toEqual([1, { stdout: "", stderr: "Error: elect: session expired\n" }]);
});
