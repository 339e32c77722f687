/** Checks every copy of a database that is accepted: by a member, by a client or by the archive. */
import { decodeKeyValue, type KeyValue } from "../../../src/api/index.ts";
import { budget } from "../../../src/base/budget.ts";
import { DatabaseImage } from "../../../src/database/index.ts";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import type { Bucket } from "../archive/bucket.ts";
import type { Stage } from "../archive/stage.ts";
import type { Instance } from "../managed/instance.ts";
import { PATHS } from "./bad-disk.ts";
import type { Model } from "./model.ts";

const BASE_NAME = /^(.+)\/base\/(\d+)$/;

interface Contents {
  readonly index: number;
  readonly records: readonly KeyValue[];
}

/** Returns what is in a database file, or its first corruption. */
export function readDatabase(bytes: Uint8Array): Contents | string {
  const disk = new FaultDisk();
  disk.open("db", { create: true }).writeAt(bytes, 0, bytes.length, 0);
  const image = DatabaseImage.open(disk, "db");
  if (typeof image === "string") return image;
  do budget.renew();
  while (!image.checkStep());
  if (image.problems.length > 0) return image.problems[0]!;
  const records: KeyValue[] = [];
  image.forEach("key", (_, value) => records.push(decodeKeyValue(value)));
  return { index: image.appliedIndex, records };
}

export class Copies {
  readonly #stage: Stage;
  readonly #model: Model;

  constructor(stage: Stage, model: Model) {
    this.#stage = stage;
    this.#model = model;
  }

  /** The model decides about the rows, so that the check does not depend on the verifier alone. */
  check(what: string, owner: string, bytes: Uint8Array): void {
    const contents = readDatabase(bytes);
    const error =
      typeof contents === "string"
        ? contents
        : this.#model.checkHistory(contents.records, contents.index);
    if (error === null) this.#stage.count(`checked: ${what}`);
    else this.#stage.report("corrupt-copy", `${what} of ${owner}: ${error}`);
  }

  /** Checks each file that the member puts in the place of its database. */
  watchMember({ disk, machine }: Instance): void {
    const rename = disk.rename.bind(disk);
    disk.rename = (from, to) => {
      rename(from, to);
      if (to !== PATHS.databasePath) return;
      const bytes = disk.contents(to);
      const what = from.includes("repair") ? "repaired database" : "installed snapshot";
      // The check must not spend the member's work budget.
      this.#stage.world.after(0, () => this.check(what, machine.name, bytes));
    };
  }

  watchArchive(bucket: Bucket): void {
    bucket.onCreate = (name) => {
      const [, timeline, index] = BASE_NAME.exec(name) ?? [];
      if (timeline === undefined) return;
      this.#stage.world.after(0, async () => {
        const base = await bucket.files.base(timeline, Number(index));
        const parts = base.digests.map((digest) => bucket.files.part(timeline, base, digest));
        const bytes = Buffer.concat(await Promise.all(parts));
        if (bytes.length > 0) this.check("archive base", timeline, new Uint8Array(bytes));
      });
    };
  }
}
