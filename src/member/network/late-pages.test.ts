import { expect, test } from "bun:test";
import { latePages } from "./late-pages.ts";

test.each(["/cluster", "/debug/vars", "/kv/a", "/v3/../cluster"])(
  "a member that does not know its users yet rejects %s",
  async (target) => {
    const { client } = latePages({ member: { condition: () => ({ isOutdated: true }) } });
    const response = await client(new Request(`http://localhost${target}`), { target });
    expect([response.status, await response.json()]).toEqual([
      503,
      { error: "etcdserver: no leader" },
    ]);
  },
);
