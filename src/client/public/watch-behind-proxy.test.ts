// etcd's proxy confirms a watch that joins another one with the requested start revision, and without a cluster ID.
import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { FakeMember } from "../testing/fake-member.ts";
import { connect } from "./index.ts";

const header = { cluster_id: 1n, revision: 5 };

/** Returns the first change after a revision. The first watch joins another one, and then the proxy restarts. */
async function firstChangeAfter(after) {
  let watches = 0;
  const proxy = await FakeMember.start((name, { create_request }, call) => {
    if (name === "Range") return call.answer({ header });
    if (++watches === 1) {
      call.send({ header: { revision: create_request.start_revision }, created: true });
      return call.finish(14, "etcdserver: server stopped");
    }
    call.send({ header, created: true });
    call.send({ header, events: [{ kv: { key: utf8("k"), mod_revision: 6 } }] });
  });
  try {
    await using kv = connect([proxy.endpoint]);
    return (await kv.watch("k", { after }).next()).value;
  } finally {
    await proxy.stop();
  }
}

test("a watch does not take its own start revision for one that the cluster has lost", async () => {
  expect((await firstChangeAfter(5)).entry.revision).toBe(6);
});

test("a start in the future is still rejected", async () => {
  await expect(firstChangeAfter(9)).rejects.toThrow("is 9, but the cluster is at revision 5");
});
