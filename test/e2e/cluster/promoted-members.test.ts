// Three members of a real etcd 3.5.16, whose database has its members wrong (etcd#19557), become cairn in place.

import { afterAll, describe, expect } from "bun:test";
import { mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { GrpcClient, method } from "../../conformance/differential/grpc-client.ts";
import type { JsonObject } from "../../conformance/differential/plain.ts";
import { okOf } from "../../conformance/differential/side.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { freePort, type Member, spawnMember, startMember } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";

const ARCHIVE = join(
  repositoryDirectory,
  "test",
  "support",
  "fixtures",
  "etcd",
  "three-promoted.tar.gz",
);
const PEER_PORTS = [14943, 14945, 14947];

describe("members that were promoted under etcd 3.5.16", () => {
  const directory = mkdtempSync(join(tmpdir(), "cairn-promoted-"));
  const members: Member[] = [];
  afterAll(async () => {
    await Promise.all(members.map((member) => member.kill()));
    rmSync(directory, { recursive: true, force: true });
  });

  long.test(
    "one of three decides nothing, and together they have every acknowledged write",
    async () => {
      expect(Bun.spawnSync(["tar", "-C", directory, "-xzf", ARCHIVE]).exitCode).toBe(0);
      const optionsOf = async (i: number) => {
        const home = join(directory, `home${i + 1}`);
        const ports = { client: await freePort(), peer: PEER_PORTS[i]! };
        return { kind: "cairn", directory: home, ports, flags: [`--name=m${i + 1}`] } as const;
      };
      for (const i of [0, 1, 2]) {
        const { directory: home } = await optionsOf(i);
        Bun.spawnSync(["mkdir", home]);
        renameSync(join(directory, `m${i + 1}`), join(home, "data"));
      }
      const options = await optionsOf(0);
      const first = spawnMember(options, options.directory, options.ports);
      members.push(first);
      await until(() => first.log().includes("no leader for"));
      expect(first.log()).toContain('"voters":3');
      members.push(
        ...(await Promise.all([1, 2].map(async (i) => startMember(await optionsOf(i))))),
      );
      const client = new GrpcClient(first.endpoint);
      const range = { key: "last", range_end: "lasu", keys_only: true };
      expect(okOf(await client.unary(method("KV", "Range"), range)).count).toBe("10");
      const list = okOf(await client.unary(method("Cluster", "MemberList"), {}));
      client.close();
      const found = (list.members as JsonObject[]).map(({ name, peerURLs, isLearner }) => {
        return [name, String(peerURLs), isLearner ?? false];
      });
      expect(found.sort()).toEqual([
        ["m1", "http://127.0.0.1:14943", false],
        ["m2", "http://127.0.0.1:14945", false],
        ["m3", "http://127.0.0.1:14947", false],
      ]);
    },
    TEST_MS,
  );
});
