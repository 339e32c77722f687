// Compares the deadline of every version with a model, on a whole member in simulated time.
import { expect } from "bun:test";
import * as fc from "fast-check";
import { long } from "../../../test/support/marks.ts";
import { decodeCompactionRequest, encodeCompactionRequest, encoded } from "../../api/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { runs, testSeed } from "../../io/testing/test-seed.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { newTestCall } from "../../server/testing/test-call.ts";
import { exportKeys, httpStore, readKeyAt, scan, undelete } from "../../transfer/index.ts";
import { setup } from "./testing/rest-setup.ts";

const { test } = long;

/** Time passes in whole steps, and every TTL ends in the middle of one. */
const STEP_MS = 10_000;
const PREFIXES = ["a/", "b/"];

class Run {
  world = new MemberWorld().start();
  /** A version is `{ value, deadlineMs, ttlMs }`. A refresh changes it in place, and thus in all states. */
  keys = new Map();
  states = [];
  exports = [];
  compacted = 0;

  constructor() {
    this.connect();
  }

  connect() {
    const { send } = setup(this.world, 100_000);
    this.fetch = async (path, { method = "GET", headers, body } = {}) => {
      const response = await send(`${method} ${path}`, headers, body);
      if (response.ok) return response;
      throw Object.assign(new Error((await response.json()).error), { status: response.status });
    };
    this.store = { ...httpStore(this.fetch), wallMs: () => this.nowMs };
  }

  get nowMs() {
    return this.world.clock.wallMs();
  }

  text(method, path, body) {
    return this.world.complete(this.fetch(path, { method, body }).then((each) => each.text()));
  }

  async put({ key, value, ttlMs }) {
    await this.text("PUT", `/kv/${key}${ttlMs ? `?ttl=${ttlMs}ms` : ""}`, value);
    this.keys.set(key, { value, ttlMs, deadlineMs: ttlMs && this.nowMs + ttlMs });
  }

  async keep({ key, value, byLease }) {
    const old = this.keys.get(key);
    if (!old?.ttlMs) return;
    const { lease } = (await this.list(key))[0];
    await this.text("PUT", `/kv/${key}?${byLease ? `lease=${lease}` : "keep-ttl"}`, value);
    expect((await this.list(key))[0].lease).toBe(lease);
    this.keys.set(key, { ...old, value });
  }

  async refresh({ key, ttlMs }) {
    const version = this.keys.get(key);
    if (!version?.ttlMs) return;
    await this.text("POST", `/refresh/${key}${ttlMs ? `?ttl=${ttlMs}ms` : ""}`);
    version.ttlMs = ttlMs ?? version.ttlMs;
    version.deadlineMs = this.nowMs + version.ttlMs;
  }

  async remove({ key, isPrefix }) {
    const name = isPrefix ? key.slice(0, 2) : key;
    await this.text("DELETE", `/kv/${name}?prefix`);
    for (const each of this.keys.keys()) if (each.startsWith(name)) this.keys.delete(each);
  }

  /** Writes a version as a transfer does, which skips a destination that is already the same. */
  write(key, version) {
    const old = this.keys.get(key);
    if (old?.value === version.value && old.deadlineMs === version.deadlineMs) return;
    this.keys.set(key, { ...version });
  }

  async transfer({ kind, from }) {
    const to = PREFIXES.find((prefix) => prefix !== from);
    const sources = [...this.keys].filter(([key]) => key.startsWith(from));
    if (sources.length === 0) return;
    await this.text("POST", `/${kind}/${from}?prefix&to=${to}&overwrite`);
    for (const [key, version] of sources) {
      this.write(to + key.slice(2), version);
      if (kind === "move") this.keys.delete(key);
    }
  }

  async save({ from, at }) {
    const { revision, keys } = this.stateAt(at);
    const file = await this.text("GET", `/kv/${from}?list=export&revision=${revision}`);
    const parts = exportKeys(this.store, { key: utf8(from), isPrefix: true }, revision);
    const texts = await this.world.complete(Array.fromAsync(parts, ({ text }) => text));
    expect(texts.join("")).toBe(file);
    const saved = structuredClone([...keys].filter(([key]) => key.startsWith(from)));
    const hasDeadlines = saved.some(([, { ttlMs }]) => ttlMs !== undefined);
    expect(JSON.parse(file.split("\n")[0]).version).toBe(hasDeadlines ? 2 : 1);
    this.exports.push({ file, saved });
  }

  async load({ at, to }) {
    if (this.exports.length === 0) return;
    const { file, saved } = this.exports[at % this.exports.length];
    await this.text("POST", `/import?overwrite&to=${to}`, file);
    for (const [key, version] of saved) {
      if (!(version.deadlineMs <= this.nowMs)) this.write(to + key.slice(2), version);
    }
  }

  async revert({ at }) {
    const { revision, keys } = this.stateAt(at);
    const { store } = this;
    async function* writes() {
      for await (const page of scan(store, { key: utf8(""), isPrefix: true }, { revision })) {
        for (const record of page.records) {
          const [now] = await store.readKeys([record.key]);
          yield { ...record, expected: now?.revision ?? 0 };
        }
      }
    }
    const readPast = (key) => readKeyAt(store, key, revision);
    const { written, expired } = await this.world.complete(undelete(store, writes(), { readPast }));
    const valid = [...keys].filter(([, { deadlineMs }]) => !(deadlineMs <= this.nowMs));
    expect([written, expired]).toEqual([valid.length, keys.size - valid.length]);
    for (const [key, version] of valid) this.keys.set(key, { ...version });
  }

  compact({ at }) {
    const { revision } = this.stateAt(at);
    const request = decodeCompactionRequest(encoded(encodeCompactionRequest, { revision }));
    this.world.member.services.kv.compact(request, newTestCall());
    this.compacted = revision;
    this.states = this.states.filter((state) => state.revision >= revision);
    this.wait();
  }

  wait({ ms = STEP_MS } = {}) {
    const untilMs = this.nowMs + ms;
    while (this.nowMs < untilMs - 1000) this.world.run(250);
    this.world.clock.advance(Math.max(0, untilMs - this.nowMs));
    this.world.run(0);
    for (const [key, { deadlineMs }] of this.keys) {
      if (deadlineMs <= this.nowMs) this.keys.delete(key);
    }
  }

  restart() {
    const untilMs = this.nowMs + STEP_MS / 5;
    this.world.stop();
    this.world.start();
    this.world.clock.advance(untilMs - this.nowMs);
    this.connect();
    // The two parts together make one step.
    this.wait({ ms: STEP_MS - STEP_MS / 5 });
  }

  stateAt(at) {
    return this.states[at % this.states.length];
  }

  async list(prefix, revision = 0) {
    return JSON.parse(await this.text("GET", `/kv/${prefix}?list=json&revision=${revision}`))
      .entries;
  }

  async check(at) {
    const { store, lessor, storage } = this.world.member.state;
    if (this.states.at(-1)?.revision !== store.revision()) {
      this.states.push({ revision: store.revision(), keys: new Map(this.keys) });
    }
    for (const { revision, keys } of [{ revision: 0, keys: this.keys }, this.stateAt(at)]) {
      const found = (await this.list("", revision)).map(({ key, value, expiresAt, ttlMs }) => [
        key,
        { value, ttlMs, deadlineMs: expiresAt && Date.parse(expiresAt) },
      ]);
      expect(Object.fromEntries(found)).toEqual(Object.fromEntries(keys));
    }
    // Every key with a deadline has a lease of its own. Any other lease is that of a retained version.
    const unused = [...lessor.leases()].filter(({ id }) => [...lessor.keysOf(id)].length === 0);
    const expiring = [...this.keys.values()].filter(({ ttlMs }) => ttlMs);
    expect(lessor.count() - unused.length).toBe(expiring.length);
    for (const { id, detachedAt } of unused) {
      const leases = (await this.list("", detachedAt - 1)).map(({ lease }) => lease);
      expect(leases).toContain(id.toString(16));
    }
    storage.database.forEach("meta", (key) => {
      if (!utf8Text(key.subarray(0, 8)).startsWith("cairnExp")) return;
      expect(Buffer.from(key).readUIntBE(8, 6)).toBeGreaterThan(this.compacted);
    });
  }
}

const prefix = fc.constantFrom(...PREFIXES);
const key = fc.tuple(prefix, fc.constantFrom("x", "y", "z")).map((parts) => parts.join(""));
const value = fc.constantFrom("1", "2");
const ttlMs = fc.constantFrom(5000, 25_000, 3_605_000, undefined);
const at = fc.nat(1000);
const step = (weight, name, fields = {}) => ({
  weight,
  arbitrary: fc.record({ name: fc.constant(name), at, ...fields }, { noNullPrototype: true }),
});
const steps = fc.oneof(
  step(8, "put", { key, value, ttlMs }),
  step(2, "keep", { key, value, byLease: fc.boolean() }),
  step(3, "refresh", { key, ttlMs }),
  step(2, "remove", { key, isPrefix: fc.boolean() }),
  step(2, "transfer", { kind: fc.constantFrom("copy", "move"), from: prefix }),
  step(2, "save", { from: prefix }),
  step(2, "load", { to: prefix }),
  step(2, "revert"),
  step(1, "compact"),
  step(1, "wait"),
  step(1, "restart"),
);

test("every version keeps its deadline through writes, compactions, transfers and reverts", async () => {
  const property = fc.asyncProperty(
    fc.array(steps, { minLength: 40, maxLength: 60 }),
    async (all) => {
      const run = new Run();
      await run.check(0);
      for (const each of all) {
        await run[each.name](each);
        await run.check(each.at);
      }
      run.world.stop();
    },
  );
  await fc.assert(property, { seed: testSeed, numRuns: runs(24), endOnFailure: true });
});
