import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { printTree } from "./get-tree.ts";

test("a prefix with dots and signs reaches the member unchanged", async () => {
  const names = new Set<string | null>();
  await using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url }) {
      names.add(new URL(url).searchParams.get("name"));
      return Response.json({ count: 0, entries: [] });
    },
  });
  const io = { stdout: { write() {} } };
  const client = { options: {}, token: null };
  const session = { context: { io }, client, endpoints: [server.url.origin] };
  await printTree(session, { prefix: utf8("a+b&c/../"), revision: 0, depth: 1, limit: 5 });
  expect([...names]).toEqual(["a+b&c/../"]);
});
