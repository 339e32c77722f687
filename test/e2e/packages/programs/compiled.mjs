// A program for `bun build --compile`. With the argument "http", it also uses its member's HTTP API.
import assert from "node:assert/strict";
import { open } from "cairn-kv";
import { startMember } from "cairn-kv/member";

await using kv = await open("./store");
assert.equal(await kv.increment("runs"), 1);
await using member = await startMember();
await member.connect().put("greeting", "hello");
if (process.argv.includes("http")) {
  assert.equal((await fetch(`${member.url}/kv/greeting`)).status, 200);
}
console.log("the package works");
