import { expect, test } from "bun:test";
import { ObjectStoreError } from "../../io/index.ts";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { joinStore } from "../shared/join.ts";
import { TEST_TOOLS } from "../testing/archived-log.ts";
import { ArchiveFiles } from "./archive-files.ts";
import { ListingCheck } from "./listing-check.ts";

const CLEANED = "s3://bucket/prod/db";

/** The store keeps its objects where only `cleaned` lists them. */
function setUp() {
  const cleaned = new FaultStore();
  const store = Object.assign(new FaultStore(), { objects: cleaned.objects, list: async () => [] });
  const check = new ListingCheck(store, { address: CLEANED, store: cleaned });
  return { cleaned, files: new ArchiveFiles(store, TEST_TOOLS, new SimClock(), undefined, check) };
}

test("writers and readers of an unlisted archive are told the address that lists it", async () => {
  const { files } = setUp();
  const advice = `The store lists them at ${CLEANED}`;
  await expect(files.testListing()).rejects.toThrow(advice);
  expect(await files.isPrepared()).toBe(false);
  await expect(files.prepare()).rejects.toThrow(advice);
  await expect(files.prepare()).rejects.toThrow(advice);
  await expect(files.timelines()).rejects.toThrow(advice);
});

test.each([
  ["does not show the object", async () => []],
  ["is denied", () => Promise.reject(new ObjectStoreError("denied", { status: 403 }))],
])("the cleaned address is not named if its listing %s", async (_, list) => {
  const { files, cleaned } = setUp();
  cleaned.list = list;
  await expect(files.prepare()).rejects.toThrow("Use a prefix that the store does not change");
});

test("a store that lists its objects is tested once", async () => {
  const store = new FaultStore();
  const files = new ArchiveFiles(store, TEST_TOOLS, new SimClock());
  await files.prepare();
  await files.prepare();
  await files.testListing();
  expect(store.calls.list).toBe(1);
});

test("the test does not list a neighboring folder such as archives/ to its end", async () => {
  const store = new FaultStore();
  const first = [{ name: "archive" }, { name: "archives/1" }];
  store.list = () => Promise.reject(new Error("all pages were requested"));
  store.pages = async function* () {
    yield first;
    throw new Error("the second page was requested");
  };
  const check = new ListingCheck(store);
  await check.require("archive");
  expect(check.hasPassed).toBe(true);
});

test("a shared store is not created where its objects are not listed", async () => {
  const { files } = setUp();
  let writes = 0;
  files.store.readVersion = async () => null;
  files.store.replace = async () => (writes++ === 0 ? { version: "1" } : null);
  await expect(joinStore(files)).rejects.toThrow("does not list the objects that it stores");
});
