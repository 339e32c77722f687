import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { Registration } from "./registration.ts";

test("a proxy that has left between two watches is no longer listed", async () => {
  let addresses = ["a:1", "b:1"];
  let watchEnded = Promise.withResolvers();
  const pairOf = (Addr) => ({
    key: utf8(`proxies/${Addr}`),
    value: utf8(JSON.stringify({ Addr })),
    lease: 1n,
  });
  const client = {
    kv: { range: async () => ({ kvs: addresses.map(pairOf) }) },
    lease: { leaseGrant: () => new Promise(() => {}) },
    watch: { iterate: () => [] },
  };
  const clock = { setTimer: (_delayMs, fire) => watchEnded.resolve(fire) };
  const texts = { "advertise-client-url": "a:1", "resolver-prefix": "proxies", namespace: "" };
  const flags = { text: (name) => texts[name], number: () => 60 };
  const registration = new Registration({ clock }, flags, client);
  const listed = () => registration.members().members.flatMap(({ clientURLs }) => clientURLs);
  registration.start();
  const watchAgain = await watchEnded.promise;
  expect(listed()).toEqual(addresses);
  addresses = ["a:1", "c:1"];
  watchEnded = Promise.withResolvers();
  watchAgain();
  await watchEnded.promise;
  expect(listed()).toEqual(addresses);
});
