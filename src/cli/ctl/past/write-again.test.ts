import { expect, test } from "bun:test";
import { utf8 } from "../../../base/bytes.ts";
import { useFakeCluster } from "../../../client/testing/fake-cluster.ts";
import { runControl } from "../run-control.ts";

const { member } = useFakeCluster();

test("undelete writes nothing if the cluster was restored after the comparison", async () => {
  const kv = { key: utf8("a"), value: utf8("v"), create_revision: 2, mod_revision: 2 };
  let [revision, transactions] = [5, 0];
  const endpoint = await member((name, request, call) => {
    if (name === "Txn") transactions++;
    const kvs = request.revision === 2 ? [kv] : [];
    call.answer({ header: { revision }, kvs, count: kvs.length, succeeded: true });
    // The comparison has read the current state.
    if (name === "Range" && request.revision === 0) revision = 1_000_000_005;
  });
  let stderr = "";
  const io = {
    stdin: new Blob([]).stream(),
    stdout: { write() {} },
    stderr: { write: (text) => (stderr += text) },
  };
  const code = await runControl(
    ["undelete", "a", "--at=2", "--yes", "--endpoints", endpoint],
    {},
    io,
  );
  expect(stderr).toContain("the cluster was restored");
  expect([code, transactions]).toEqual([1, 0]);
});
