// A store for `--witness` that a test can take away: a directory, or a bucket in this process.

import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { S3StandIn } from "../../e2e/archive/s3-stand-in.ts";
import { LateProxy } from "./late-proxy.ts";

export interface WitnessStore extends AsyncDisposable {
  readonly flag: string;
  /** Words that go before a member's command. */
  readonly wrapper: readonly string[];
  /** Returns the number of claims and releases so far. */
  recordCount(): number;
  /** Begins an outage, and returns the function that ends it. */
  fail(): () => void;
  /** Number of requests that a proxy has disturbed, by kind. */
  readonly faults?: ReadonlyMap<string, number>;
}

/** During an outage, every request fails at once. */
export function witnessDirectory(): WitnessStore {
  const root = mkdtempSync(join(tmpdir(), "cairn-witness-"));
  mkdirSync(join(root, "disk", "cluster"), { recursive: true });
  // The link is replaced atomically, so that no member can create a second directory in its place.
  const mount = (target: string): void => {
    symlinkSync(target, join(root, "next"));
    renameSync(join(root, "next"), join(root, "share"));
  };
  mount("disk");
  return {
    flag: `--witness=file://${root}/share/cluster`,
    wrapper: [],
    recordCount: () =>
      readdirSync(join(root, "disk"), { recursive: true }).filter((name) =>
        name.includes("/records/"),
      ).length,
    fail() {
      mount("/dev/null");
      return () => mount("disk");
    },
    [Symbol.asyncDispose]: async () => rmSync(root, { recursive: true, force: true }),
  };
}

/** During an outage, requests hang. They take effect when it ends, even if their sender has given up. */
export function witnessBucket(bucket = new S3StandIn()): WitnessStore {
  return {
    flag: "--witness=s3://bucket/cluster",
    wrapper: ["env", ...Object.entries(bucket.environment).map((pair) => pair.join("="))],
    recordCount: () => bucket.names("/records/").length,
    fail() {
      const { promise, resolve } = Promise.withResolvers<void>();
      bucket.onRequest = async (_, request) => {
        const body = await request.bytes().catch(() => null);
        request.bytes = async () => body;
        await promise;
      };
      return resolve;
    },
    [Symbol.asyncDispose]: () => bucket[Symbol.asyncDispose](),
  };
}

/** A bucket that also executes single requests late, twice or never, at any time. */
export function witnessBehindProxy(seed: number): WitnessStore {
  const bucket = new S3StandIn();
  const proxy = new LateProxy(bucket.environment.AWS_ENDPOINT_URL, seed);
  bucket.environment.AWS_ENDPOINT_URL = proxy.origin;
  return {
    ...witnessBucket(bucket),
    faults: proxy.counts,
    async [Symbol.asyncDispose]() {
      await proxy[Symbol.asyncDispose]();
      await bucket[Symbol.asyncDispose]();
    },
  };
}
