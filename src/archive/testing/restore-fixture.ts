/** A state machine that is restored from another one in the way that a running member is. */
import { setImmediate } from "node:timers/promises";
import {
  decodeKeyValue,
  encodeAuthUserAddRequest,
  encodeDeleteRangeRequest,
  encodeLeaseGrantRequest,
  encodePutRequest,
  type ImageFacts,
} from "../../api/index.ts";
import { budget, runSteps } from "../../base/budget.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { Database } from "../../database/index.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { StoreLoader } from "../../mvcc/index.ts";
import { ENTRY_COMMAND, type Entry } from "../../raft/index.ts";
import {
  adoptImage,
  CommandKind,
  encodeCommand,
  encodeRestoreRequest,
  previewRestore,
  requestForImage,
} from "../../state/machine/index.ts";
import { commandOf, MachineFixture } from "../../state/machine/testing/machine-fixture.ts";
import { buildImage } from "../restore/build-image.ts";

export class RestoreFixture {
  readonly disk: FaultDisk;
  readonly machine: MachineFixture;
  /** ID of the prepared image. */
  id = "";
  #images = 0;
  #facts: ImageFacts | null = null;

  constructor(disk: FaultDisk = new FaultDisk(), machine = new MachineFixture(disk)) {
    this.disk = disk;
    this.machine = machine;
  }

  put(key: string, value: string, lease = 0n): void {
    const request = { key: utf8(key), value: utf8(value), lease };
    this.#apply(commandOf(CommandKind.put, 1, encodePutRequest, request));
  }

  delete(key: string): void {
    this.#apply(
      commandOf(CommandKind.deleteRange, 1, encodeDeleteRangeRequest, { key: utf8(key) }),
    );
  }

  grant(ID: bigint, TTL = 60): void {
    this.#apply(commandOf(CommandKind.leaseGrant, 1, encodeLeaseGrantRequest, { ID, TTL }));
  }

  grantWithDeadline(ID: bigint, start_ms: number): void {
    const request = { ID, TTL: 60, start_ms };
    this.#apply(commandOf(CommandKind.deadlineGrant, 1, encodeLeaseGrantRequest, request));
  }

  addUser(name: string): void {
    const request = { name, options: { no_password: true } };
    this.#apply(commandOf(CommandKind.authUserAdd, 1, encodeAuthUserAddRequest, request));
  }

  keys(): Record<string, string> {
    const records = this.machine.records(0).map((hex) => decodeKeyValue(Buffer.from(hex, "hex")));
    return Object.fromEntries(records.map(({ key, value }) => [utf8Text(key), utf8Text(value)]));
  }

  /** Builds the file `image` from a snapshot of `source`, which `modify` may corrupt. */
  async prepare(source: RestoreFixture, keepLeases = false, modify = (_bytes: Uint8Array) => {}) {
    const { disk } = this;
    source.machine.database.commitNow();
    const snapshot = source.machine.database.openSnapshot();
    const bytes = new Uint8Array(snapshot.totalBytes);
    snapshot.readAt(0, bytes);
    snapshot.close();
    modify(bytes);
    const file = disk.open("source", { create: true });
    file.writeAt(bytes, 0, bytes.length, 0);
    file.close();
    this.id = String(++this.#images).padStart(16, "0");
    const pacing = { nextTurn: async () => {} };
    const building = buildImage({
      disk,
      pacing,
      sourcePath: "source",
      path: "image",
      keepLeases,
      clusterRevision: this.machine.store.revision(),
      minRevision: 0,
    });
    let isBuilding = true;
    const stop = () => {
      isBuilding = false;
    };
    building.then(stop, stop);
    while (isBuilding) {
      await setImmediate();
      while (disk.step());
    }
    this.#facts = await building;
    return building;
  }

  preview() {
    const { image, loader } = this.#load();
    const preview = runSteps(previewRestore(this.machine, image, loader));
    image.close();
    return preview;
  }

  /** Applies the entry of the prepared restore, and returns it. */
  restore(withUsers = false): Entry {
    const { database, store, lessor, membership, auth, machine } = this.machine;
    const { image, loader } = this.#load();
    const leases = lessor.loaderOf(image);
    while (!leases.step() || !loader.leaseStep((key, id) => leases.attach(key, id))) budget.renew();
    const request = encodeRestoreRequest(requestForImage(this.id, this.#facts!, withUsers));
    const entry = this.#entry(encodeCommand(CommandKind.restore, 1, 1, "", 0, request));
    loader.raiseTo(adoptImage(image, database, entry, machine.restoreAt(entry)!).revision);
    image.commitNow();
    this.disk.rename("image", "db");
    database.suspend(() => database.replaceBy(image));
    database.resume();
    store.replaceBy(loader);
    lessor.replaceBy(leases);
    membership.reload();
    auth.reload();
    return entry;
  }

  #load() {
    const file = this.disk.open("image");
    const image = Database.open({ file, pageCacheBytes: 1 << 20, onFailure: () => {} });
    const loader = new StoreLoader({ database: image });
    while (!loader.step()) budget.renew();
    return { image, loader };
  }

  #entry(data: Uint8Array): Entry {
    return { index: this.machine.machine.appliedIndex() + 1, term: 1, kind: ENTRY_COMMAND, data };
  }

  #apply(data: Uint8Array): void {
    this.machine.apply(this.#entry(data));
  }
}
