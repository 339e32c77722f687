import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { Registration } from "./registration.ts";

test("a proxy that has left between two watches is no longer listed", async () => {
  let addresses = ["a:1", "b:1"];
  let watchEnded = Promise.withResolvers();
  const pairOf = (Addr) => ({
    key: utf8(`proxies/${Addr}`),
    value: utf8(JSON.stringify({ Addr, Metadata: `{"name":"host of ${Addr}"}` })),
    lease: 1n,
  });
  const client = {
    kv: { range: async () => ({ kvs: addresses.map(pairOf) }) },
    lease: { leaseGrant: () => new Promise(() => {}) },
    watch: { iterate: () => [] },
  };
  const clock = { setTimer: (_delayMs, fire) => watchEnded.resolve(fire) };
  const texts = { "advertise-client-url": "a:1", "resolver-prefix": "proxies", namespace: "" };
  const flags = { changed: () => true, text: (name) => texts[name] ?? "", number: () => 60 };
  const registration = new Registration({ clock }, flags, client);
  const listed = () => registration.members().members.flatMap(({ clientURLs }) => clientURLs);
  registration.start();
  const watchAgain = await watchEnded.promise;
  expect(listed()).toEqual(addresses);
  expect(registration.members().members.at(-1).name).toBe("host of b:1");
  addresses = ["a:1", "c:1"];
  watchEnded = Promise.withResolvers();
  watchAgain();
  await watchEnded.promise;
  expect(listed()).toEqual(addresses);
});

test.each([
  [{ "listen-addr": "10.0.0.1:2200" }, "10.0.0.1:2200"],
  [{ "listen-addr": "0.0.0.0:2200" }, "127.0.0.1:2200"],
  [{ "listen-addr": ":2200" }, "127.0.0.1:2200"],
  [{ "listen-addr": ":2200", "advertise-client-url": "proxy:1" }, "proxy:1"],
])("a proxy with %j advertises %s", (texts, address) => {
  const flags = {
    changed: (name) => name in texts,
    text: (name) => texts[name] ?? "",
    number: () => 0,
  };
  expect(new Registration({}, flags, {}).members().members).toMatchObject([
    { clientURLs: [address] },
  ]);
});
