import { expect, test } from "bun:test";
import type { LookupAddress } from "node:dns";
import { HostLookups, resolveHost, type SystemLookup } from "./host-lookups.ts";

const A: LookupAddress = { address: "10.0.0.1", family: 4 };
const B: LookupAddress = { address: "10.0.0.2", family: 4 };

/** Name server that answers when the test says so. */
class SlowNames {
  readonly asked: string[] = [];
  readonly #done: Parameters<SystemLookup>[1][] = [];
  readonly lookup: SystemLookup = ({ host }, done) => {
    this.asked.push(host);
    this.#done.push(done);
  };

  answer(answer: readonly LookupAddress[] | string): void {
    const error = () => Object.assign(new Error("lookup failed"), { code: String(answer) });
    this.#done.shift()!(typeof answer === "string" ? error() : answer);
  }
}

function dial(lookups: HostLookups, host: string): Promise<string> {
  return new Promise((resolve) => {
    lookups.forDial(host, {}, (error, address) => resolve(error?.code ?? String(address)));
  });
}

test("callers of one name share a lookup, and no more lookups run than are allowed", async () => {
  const names = new SlowNames();
  const lookups = new HostLookups(names.lookup);
  lookups.limit(2);
  const found = ["a", "a", "b", "c", "d", "c"].map((host) => lookups.addressesOf(host));
  expect(names.asked).toEqual(["a", "b"]);
  names.answer([A, B]);
  expect(names.asked).toEqual(["a", "b", "c"]);
  for (const address of [A, B, A]) names.answer([address]);
  expect(names.asked).toEqual(["a", "b", "c", "d"]);
  expect(await Promise.all(found)).toEqual(
    [[A, B], [A, B], [A], [B], [A], [B]].map((list) => list.map(({ address }) => address)),
  );
});

test("a dial gets the last known address while the name server is silent", async () => {
  const names = new SlowNames();
  let nowMs = 0;
  const lookups = new HostLookups(names.lookup, 0, () => nowMs);
  const first = dial(lookups, "a");
  names.answer([A]);
  expect(await first).toBe("10.0.0.1");
  // The answer is new, so nobody is asked.
  expect(await dial(lookups, "a")).toBe("10.0.0.1");
  expect(names.asked).toEqual(["a"]);

  nowMs = 60_000;
  expect(await dial(lookups, "a")).toBe("10.0.0.1");
  expect(names.asked).toEqual(["a", "a"]);
  names.answer("EAI_AGAIN");
  const checked = lookups.addressesOf("a").catch((error) => error.code);
  names.answer("EAI_AGAIN");
  expect(await checked).toBe("EAI_AGAIN");
  expect(await dial(lookups, "a")).toBe("10.0.0.1");
  names.answer("ENOTFOUND");
  const gone = dial(lookups, "a");
  names.answer("EAI_AGAIN");
  expect(await gone).toBe("EAI_AGAIN");
});

test("names and addresses resolve, and the empty host of a Unix socket does not", async () => {
  const resolve = (host) => new Promise((done) => resolveHost(host, done));
  expect(await resolve("localhost")).toContainAnyValues(["127.0.0.1", "::1"]);
  expect([await resolve("::1"), await resolve("")]).toEqual([["::1"], []]);
});
