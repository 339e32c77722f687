// Scripted endings of a single member: which ones the supervisor survives, and which ones it reports.

import { expect, test } from "bun:test";
import { decodePutRequest, encoded, encodePutRequest } from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { isCorruption } from "../../../src/database/index.ts";
import { DiskError } from "../../../src/io/index.ts";
import { SplitFromCluster, UnarchivedWrites } from "../../../src/member/index.ts";
import { setMarker } from "../../../src/storage/index.ts";
import { WalDamage } from "../../../src/wal/index.ts";
import { Bucket } from "../archive/bucket.ts";
import { expectNoViolation, runOnStage } from "../archive/stage-run.ts";
import { ClientCall } from "../clients/client-call.ts";
import { DATA_DIRECTORY, SupervisedMember } from "../members/supervised-member.ts";
import { SimNetwork } from "../world/sim-network.ts";

const DATABASE = `${DATA_DIRECTORY}/member/snap/db`;
const noSpace = () => new DiskError("write", DATABASE, "ENOSPC", "no space left on device");

class Instance extends SupervisedMember {
  constructor(site, disk, predecessor) {
    super(site.stage, "m", disk, predecessor);
    this.site = site;
    this.disk.reserve = () => {
      if (site.isFull) throw noSpace();
    };
  }

  protected surroundings() {
    const { stage, bucket, flags, host } = this.site;
    return {
      flags: { name: "m", "initial-cluster": "m=http://m.test:2380", ...flags },
      host,
      network: new SimNetwork(stage.world),
      bucket,
      remoteCluster: () => undefined,
    };
  }

  protected createSuccessor() {
    return new Instance(this.site, this.disk, this);
  }

  protected failed(error) {
    this.error = error;
    this.exit("failed");
  }

  protected opened() {}
  protected closed() {}
}

/** One machine. Each step returns "serving", "waiting", "stopped", or the error with which the process has exited. */
class Site {
  flags = {};
  isFull = false;

  constructor(stage, { hasArchive, host }) {
    Object.assign(this, { stage, host, bucket: hasArchive ? new Bucket(stage, 5) : null });
  }

  get instance() {
    return this.first?.latest;
  }

  async after(delayMs) {
    await this.stage.sleep(delayMs);
    const { error, isUp, isServing } = this.instance;
    return error ?? (isServing ? "serving" : isUp ? "waiting" : "stopped");
  }

  /** `change` gets the disk before the process reads it. */
  start(change = () => {}) {
    this.first = new Instance(this, this.instance?.disk ?? null);
    change(this.first.disk);
    return this.after(4000);
  }

  stop() {
    this.instance.terminate();
    return this.after(10_000);
  }

  put() {
    const { process, member } = this.instance;
    const request = decodePutRequest(encoded(encodePutRequest, { key: utf8("k") }));
    process.input(0, () => member.api.kv.put(request, new ClientCall(() => {})));
    return this.after(2000);
  }

  fillDisk() {
    this.isFull = true;
    this.instance.process.soon(() => expect(this.instance.running.contain(noSpace())).toBe(true));
    return this.after(200);
  }
}

function onSite(setup, script) {
  expectNoViolation(
    runOnStage({ seed: 1 }, (stage) => ({ run: () => script(new Site(stage, setup)) })),
  );
}

function erase(disk, path, bytes) {
  const file = disk.open(path);
  file.writeAt(new Uint8Array(bytes).fill(1), 0, bytes, 0);
  file.close();
}

const eraseMetaPages = (disk) => erase(disk, DATABASE, 8192);

const EMBEDDED = { embedding: "started" };

test("a program learns at once that its member cannot start on a full disk", () =>
  onSite({ host: EMBEDDED }, async (site) => {
    site.isFull = true;
    expect(await site.start()).toMatchObject({ code: "ENOSPC" });
  }));

test.each([
  ["a server that starts", undefined, false],
  ["a program's member that has served", EMBEDDED, true],
])("%s waits for disk space", (_, host, hasServed) =>
  onSite({ host }, async (site) => {
    site.isFull = !hasServed;
    await site.start();
    if (hasServed) await site.fillDisk();
    expect(await site.after(2000)).toBe("waiting");
    site.isFull = false;
    expect(await site.after(10_000)).toBe("serving");
  }),
);

test.each([
  [false, false],
  [false, true],
  [true, false],
  [true, true],
])("a stop on a full disk (%p) reports a loss only after an outage (%p)", (isFull, hasOutage) =>
  onSite({ hasArchive: true }, async (site) => {
    await site.start();
    if (hasOutage) site.bucket.disturb("rejecting", 60_000, null);
    await site.put();
    if (isFull) expect(await site.fillDisk()).toBe("waiting");
    expect(await site.stop()).toEqual(hasOutage ? expect.any(UnarchivedWrites) : "stopped");
  }),
);

test.each([
  ["no archive", false, {}, false],
  ["an archive", true, {}, true],
  ["an archive and --force-new-cluster", true, { "force-new-cluster": true }, false],
])("a corrupt member with %s", (_, hasArchive, flags, isRepaired) =>
  onSite({ hasArchive }, async (site) => {
    await site.start();
    await site.put();
    await site.stop();
    site.flags = flags;
    const result = await site.start(eraseMetaPages);
    if (!isRepaired) return expect(result).toSatisfy(isCorruption);
    expect([result, site.instance.member.state.store.revision()]).toEqual(["serving", 2]);
  }),
);

test("a corrupt member whose log is corrupt too keeps its files", () =>
  onSite({ hasArchive: true }, async (site) => {
    await site.start();
    await site.put();
    await site.stop();
    const result = await site.start((disk) => {
      eraseMetaPages(disk);
      const wal = `${DATA_DIRECTORY}/member/wal`;
      for (const name of disk.list(wal))
        if (name.endsWith(".wal")) erase(disk, `${wal}/${name}`, 64);
    });
    expect(result).toBeInstanceOf(WalDamage);
  }));

test("a member that has found its former cluster does not start again", () =>
  onSite({}, async (site) => {
    await site.start();
    await site.stop();
    const result = await site.start((disk) => setMarker(DATA_DIRECTORY, "isSplit", disk));
    expect(result).toBeInstanceOf(SplitFromCluster);
  }));
