import { expect, test } from "bun:test";
import { decodePutResponse, encoded, encodePutResponse } from "../../api/index.ts";
import { HeaderFactory } from "./header-factory.ts";

test("a header names the current leader, even if the revision and the term stay the same", () => {
  let leader = 0n;
  const headers = new HeaderFactory(
    1n,
    2n,
    () => 3,
    () => leader,
  );
  for (leader of [0n, 2n ** 64n - 1n, 0n, 2n]) {
    const { header } = decodePutResponse(encoded(encodePutResponse, { header: headers.header(4) }));
    expect(header).toEqual({
      cluster_id: 1n,
      member_id: 2n,
      revision: 4,
      raft_term: 3,
      leader_id: leader,
    });
  }
});
