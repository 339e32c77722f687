/** Uploads a file in parts that are named by their digests, for bases and for the images of restores. */
import { Backoff, type Clock, ObjectStoreError, paced, pause } from "../../io/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import type { BufferSizes } from "../format/buffer-sizes.ts";
import { ObjectKind, pacedDigestOf, sealObject } from "../format/envelope.ts";
import type { StoredFile } from "../format/manifests.ts";
import { forEachPart, forEachSlice } from "../format/slices.ts";
import type { FileImage } from "../timeline/log-source.ts";

const SALT_BYTES = 32;
const RETRY_MS = 250;
const RETRY_MS_MAX = 10_000;
const ATTEMPTS_MAX = 6;

type ReadableFile = Pick<FileImage, "totalBytes" | "readAt">;

export class FileUploader {
  /** Once this is set, no file is read and no request is retried. */
  isStopped = false;
  readonly partBytes: number;
  readonly #archive: ArchiveFiles;
  readonly #clock: Clock;
  readonly #uploads: number;

  constructor(archive: ArchiveFiles, clock: Clock, { uploads, partBytes }: BufferSizes) {
    this.partBytes = partBytes;
    this.#archive = archive;
    this.#clock = clock;
    this.#uploads = uploads;
  }

  newSalt(): Uint8Array {
    const salt = new Uint8Array(SALT_BYTES);
    this.#archive.tools.random.fill(salt);
    return salt;
  }

  /** Stores the parts of a file. The result is incomplete if the uploader was stopped. */
  async upload(
    image: ReadableFile,
    salt: Uint8Array,
    partName: (digest: Uint8Array) => string,
  ): Promise<StoredFile> {
    const { totalBytes: sizeBytes } = image;
    const digests: Uint8Array[] = new Array(Math.ceil(sizeBytes / this.partBytes));
    // Parts are read one after the other, because a database verifies its pages in sequence.
    let reading: Promise<Uint8Array | null> = Promise.resolve(null);
    await forEachPart(digests.length, this.#uploads, async (number) => {
      reading = reading.then(() => this.#readPart(image, number * this.partBytes));
      const part = await reading;
      if (part === null) return;
      const digest = await pacedDigestOf(this.#archive.tools, salt, part);
      digests[number] = digest;
      await this.create(ObjectKind.part, partName(digest), part);
    });
    return { sizeBytes, digests };
  }

  /** Reads a part in slices, with other work in between. Returns null once stopped. */
  async #readPart(image: ReadableFile, start: number): Promise<Uint8Array | null> {
    if (this.isStopped) return null;
    const part = new Uint8Array(Math.min(this.partBytes, image.totalBytes - start));
    const reading = forEachSlice([part], (slice, at) => {
      if (!this.isStopped) image.readAt(start + at, slice);
    });
    await paced(this.#archive.tools, reading);
    return this.isStopped ? null : part;
  }

  /** An object that exists already is as good: an earlier try or another member wrote it. */
  async create(kind: number, name: string, content: Uint8Array, version?: number): Promise<void> {
    const { store, tools } = this.#archive;
    const { bytes } = await sealObject(tools, kind, content, version);
    await this.repeat(() => store.create(name, bytes));
  }

  /** A short outage must not cost the whole base, so this retries for longer than the store does. */
  async repeat<Result>(call: () => Promise<Result>): Promise<Result> {
    const backoff = new Backoff(RETRY_MS, this.#archive.tools.random);
    for (let attempt = 1; ; attempt++) {
      try {
        return await call();
      } catch (error) {
        const isTransient = error instanceof ObjectStoreError && error.isTransient;
        if (!isTransient || attempt === ATTEMPTS_MAX || this.isStopped) throw error;
        await pause(this.#clock, backoff.nextMs(RETRY_MS_MAX));
      }
    }
  }
}
