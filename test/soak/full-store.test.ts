import { expect } from "bun:test";
import { long } from "../support/marks.ts";
import { soakFullCluster, soakFullEmbeddedMember } from "./full-store.ts";

// The writes must also overflow the socket buffers of the watchers that do not read. The simulations check that no
// write stalls, which this test cannot tell from a slow machine.
const SHORT = { quotaBytes: 6 << 20, times: 5, valueBytes: 16_000, kills: 1, mayTimeOut: true };

long.test(
  "three full members accept and return every overwrite while the leader is killed",
  async () => {
    expect(await soakFullCluster(SHORT)).toHaveLength(2);
  },
);

long.test("a full embedded member accepts and returns every overwrite", async () => {
  expect(await soakFullEmbeddedMember(SHORT)).toHaveLength(2);
});
