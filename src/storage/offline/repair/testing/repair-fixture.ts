/**
 * Test fixture: files of a stopped member on a disk that can corrupt data and lose power, and
 * simulated other members.
 */

import { utf8 } from "../../../../base/bytes.ts";
import { memberPaths } from "../../../../base/member-paths.ts";
import { openTestDatabase } from "../../../../database/testing/open-test-database.ts";
import { FaultDisk } from "../../../../io/testing/fault-disk.ts";
import { SimClock } from "../../../../io/testing/sim-clock.ts";
import { Store } from "../../../../mvcc/index.ts";
import type { HardState } from "../../../../raft/index.ts";
import { type Member, Membership } from "../../../../state/cluster/index.ts";
import { chainRows } from "../../../../state/machine/chain-rows.ts";
import { EntryChain } from "../../../../state/machine/index.ts";
import { WriteAheadLog } from "../../../../wal/index.ts";
import type { CreateFile, PeerStatus, RepairPeers } from "../peers.ts";
import { RepairProblem } from "../repair-problem.ts";
import type { RepairParts } from "../replace-database.ts";

export const CLUSTER = 0xc1n;
export const SELF = 0xa1n;
export const PATHS = memberPaths("/data", "");
export const SEGMENT_BYTES = 16 * 1024;

export function memberOf(id: bigint): Member {
  const peerUrls = [`http://127.0.0.1:${2380 + Number(id & 0xfn)}`];
  return { id, name: `m${id & 0xfn}`, peerUrls, clientUrls: [], isLearner: false };
}

const MEMBERS = [memberOf(SELF), memberOf(0xa2n), memberOf(0xa3n)];

export interface DatabaseContent {
  readonly index: number;
  readonly term: number;
  readonly members?: readonly Member[];
  /** Data of entry 2. With it, the database identifies its history. */
  readonly firstCommand?: string;
  readonly removed?: readonly bigint[];
}

/** Creates a database with one key for each entry. */
export function makeDatabase(disk: FaultDisk, path: string, content: DatabaseContent): void {
  const database = openTestDatabase(disk, path);
  const store = Store.open({ database, onChanges: () => {} });
  const membership = new Membership(database);
  for (const member of content.members ?? MEMBERS) membership.add(member);
  for (const id of content.removed ?? []) membership.remove(id);
  for (let i = 1; i <= content.index; i++) {
    const transaction = store.beginTransaction();
    transaction.put(utf8(`key-${i % 50}`), utf8(`value-${i}`.repeat(10)), 0n);
    transaction.end();
  }
  if (content.firstCommand !== undefined) {
    const chain = new EntryChain();
    const data = utf8(content.firstCommand);
    for (let i = 1; i <= content.index; i++) chain.add(i, content.term, i === 1 ? null : data, i);
    for (const [key, value] of chainRows(chain)) database.put("meta", key, value);
  }
  database.setApplied(content.index, content.term);
  database.commitNow();
  database.close();
}

/** Creates a log. `terms` are the terms of its entries, from index 1 on. */
export function makeLog(disk: FaultDisk, terms: readonly number[], hardState: HardState): void {
  const options = { disk, directory: PATHS.walDirectory, segmentBytes: SEGMENT_BYTES };
  const log = WriteAheadLog.create(options, { memberId: SELF, clusterId: CLUSTER });
  terms.forEach((term, i) => {
    const index = i + 1;
    const data = utf8(`entry ${index}`.repeat(20));
    const commit = Math.min(index, hardState.commit);
    log.append([{ term, index, kind: 0, data }], { ...hardState, commit });
    log.flush(() => {});
  });
  log.close();
}

export class FakePeers implements RepairPeers {
  readonly disk: FaultDisk;
  memberList: Member[] = [...MEMBERS];
  statusList: PeerStatus[] = [statusOf(0xa2n, 40), statusOf(0xa3n, 60)];
  /** Database images that members send, by endpoint. */
  readonly images = new Map<string, Uint8Array>();
  readonly calls: string[] = [];
  nextId = 0xb1n;

  constructor(disk: FaultDisk) {
    this.disk = disk;
  }

  /** Sets the database image that an endpoint sends. */
  serve(endpoint: string, content: DatabaseContent): void {
    const elsewhere = new FaultDisk();
    makeDatabase(elsewhere, "/db", content);
    this.images.set(endpoint, elsewhere.contents("/db"));
  }

  async statuses(): Promise<PeerStatus[]> {
    return this.statusList;
  }

  async members(): Promise<Member[]> {
    return [...this.memberList];
  }

  async remove(memberId: bigint): Promise<void> {
    this.calls.push(`remove ${memberId.toString(16)}`);
    this.memberList = this.memberList.filter(({ id }) => id !== memberId);
  }

  async add(peerUrls: readonly string[], isLearner: boolean): Promise<bigint> {
    const id = this.nextId++;
    this.calls.push(`add ${id.toString(16)} ${peerUrls.join()}`);
    this.memberList.push({ id, name: "", peerUrls, clientUrls: [], isLearner });
    return id;
  }

  async fetchDatabase(endpoint: string, create: CreateFile): Promise<void> {
    this.calls.push(`fetch ${endpoint}`);
    const image = this.images.get(endpoint);
    if (image === undefined) throw new RepairProblem("failed to fetch a snapshot: it broke");
    create(image.length).write(image);
  }
}

export function statusOf(memberId: bigint, appliedIndex: number): PeerStatus {
  return {
    endpoint: `e${memberId & 0xfn}`,
    memberId,
    appliedIndex,
    clusterId: CLUSTER,
    isLearner: false,
    hasLeader: true,
    isHolder: false,
    corrupt: [],
  };
}

export class RepairFixture {
  readonly disk = new FaultDisk();
  readonly peers = new FakePeers(this.disk);
  readonly lines: string[] = [];
  readonly parts: RepairParts = {
    disk: this.disk,
    clock: new SimClock(),
    paths: PATHS,
    peers: this.peers,
    target: { flags: { endpoints: "http://m2:2379" } },
    say: (line) => this.lines.push(line),
    walSegmentBytes: SEGMENT_BYTES,
  };

  constructor() {
    this.disk.makeDirectory(PATHS.snapshotDirectory);
    this.syncAll();
  }

  /** Intact member with 50 entries of term 3, the last 5 of them not applied. */
  static whole(): RepairFixture {
    const fixture = new RepairFixture();
    const terms = Array.from({ length: 50 }, () => 3);
    makeLog(fixture.disk, terms, { term: 4, vote: 0xa2n, commit: 48 });
    makeDatabase(fixture.disk, PATHS.databasePath, { index: 45, term: 3 });
    fixture.syncAll();
    return fixture;
  }

  syncAll(): void {
    for (const directory of ["/", PATHS.dataDirectory, PATHS.memberDirectory]) {
      this.disk.syncDirectory(directory);
    }
    this.disk.syncDirectory(PATHS.snapshotDirectory);
  }

  /** Damages every page except the first ones, which hold both meta pages. */
  rotDatabase(): void {
    const size = this.disk.contents(PATHS.databasePath).length;
    for (let position = 4096 * 2; position < size; position += 512) {
      this.disk.rot(PATHS.databasePath, position, 0xff);
    }
  }

  /** Damages a byte of the log, by default in the first batch of the last segment, which every start needs. */
  rotLog(segment = -1, position = 100): void {
    const segments = this.disk.list(PATHS.walDirectory).filter((name) => name.endsWith(".wal"));
    this.disk.rot(`${PATHS.walDirectory}/${segments.at(segment)}`, position, 0xff);
  }
}
