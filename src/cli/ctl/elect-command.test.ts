import { expect, test } from "bun:test";
import { GrpcCode } from "../../api/index.ts";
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
  const endpoint = await member((_name, _request, call) => {
    for (const [value, mod_revision] of [
      ["first", 9],
      ["first", 9],
      ["second", 5],
    ])
      call.send({ kv: { key, value: utf8(value), mod_revision } });
    call.finish(GrpcCode.PermissionDenied, "denied");
  });
  const { stdout } = await elect("--listen", "e", "--endpoints", endpoint);
  expect(stdout).toBe("e/a\nfirst\ne/a\nsecond\n");
});
