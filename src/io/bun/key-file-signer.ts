/**
 * Signs tokens with keys from files, which are read again when they change. If the new files are
 * unusable, the last good keys stay in use.
 *
 * The keys before the last change still verify tokens for a token's lifetime, because members get
 * their new files one after the other.
 */
import { promises, readFileSync } from "node:fs";
import { fileErrorText } from "../../base/file-error-text.ts";
import { pemOfFile } from "../../base/pem.ts";
import type { Clock } from "../clock.ts";
import type { Logger } from "../logger.ts";
import { poll } from "../timers.ts";
import type { TokenSigner } from "../token-signer.ts";
import { readSigningKeys, SIGNING_METHODS, type SigningKeys } from "./signing-keys.ts";

export interface KeyFiles {
  /** The name of the method, such as RS256. */
  readonly method: string;
  /** Path of the private key; "" to only verify tokens. */
  readonly privateKeyFile: string;
  /** Path of the public key; "" to use that of the private key. */
  readonly publicKeyFile: string;
  /** Lifetime of tokens. */
  readonly ttlMs: number;
}

const CHECK_MS = 1000;

interface Contents {
  readonly privateKey: Buffer | null;
  readonly publicKey: Buffer | null;
}

export class KeyFileSigner implements TokenSigner {
  readonly #files: KeyFiles;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #contents: Contents;
  #keys: SigningKeys;
  #previous: SigningKeys | null = null;
  #changedMs = 0;
  #problem = "";

  /** Throws if the files cannot be used. */
  constructor(files: KeyFiles, clock: Clock, logger: Logger) {
    this.#files = files;
    this.#clock = clock;
    this.#logger = logger;
    this.#contents = {
      privateKey: contentOf(files.privateKeyFile),
      publicKey: contentOf(files.publicKeyFile),
    };
    this.#keys = this.#parse(this.#contents);
    refreshWhileInUse(new WeakRef(this), clock);
  }

  get method(): string {
    return this.#files.method;
  }

  sign(data: Uint8Array, done: (signature: Uint8Array | null) => void): void {
    if (this.#keys.canSign) this.#keys.sign(data, done);
    else done(null);
  }

  verify(data: Uint8Array, signature: Uint8Array): boolean {
    if (this.#keys.verify(data, signature)) return true;
    if (this.#clock.monotonicMs() - this.#changedMs > this.#files.ttlMs) return false;
    return this.#previous?.verify(data, signature) === true;
  }

  /** Reads the files on another thread. */
  async refresh(): Promise<void> {
    try {
      const contents = await this.#read();
      if (isSame(contents, this.#contents)) return;
      const keys = this.#parse(contents);
      this.#contents = contents;
      this.#previous = this.#keys;
      this.#keys = keys;
      this.#changedMs = this.#clock.monotonicMs();
      this.#problem = "";
      this.#logger.info("reloaded the auth token keys", { "sign-method": this.method });
    } catch (error) {
      this.#warn((error as Error).message);
    }
  }

  /** Logs each problem once. */
  #warn(problem: string): void {
    if (problem === this.#problem) return;
    this.#problem = problem;
    this.#logger.warn("failed to reload the auth token keys, keeping the previous ones", {
      error: problem,
    });
  }

  async #read(): Promise<Contents> {
    const { privateKeyFile, publicKeyFile } = this.#files;
    const read = (file: string) => (file === "" ? null : promises.readFile(file));
    return { privateKey: await read(privateKeyFile), publicKey: await read(publicKeyFile) };
  }

  #parse({ privateKey, publicKey }: Contents): SigningKeys {
    const method = SIGNING_METHODS.get(this.#files.method)!;
    if (method.family !== "HMAC") {
      checkEncoding(this.#files.privateKeyFile, privateKey);
      checkEncoding(this.#files.publicKeyFile, publicKey);
    }
    return readSigningKeys(method, privateKey, publicKey);
  }
}

/** A signer is part of a member's settings, which nobody closes. */
function refreshWhileInUse(reference: WeakRef<KeyFileSigner>, clock: Clock): void {
  const timer = poll(clock, CHECK_MS, async () => {
    const signer = reference.deref();
    if (signer === undefined) timer.cancel();
    else await signer.refresh();
  });
}

function contentOf(file: string): Buffer | null {
  return file === "" ? null : readFileSync(file);
}

function checkEncoding(path: string, content: Buffer | null): void {
  try {
    if (content !== null) pemOfFile(content);
  } catch (error) {
    throw new Error(fileErrorText("open", path, error));
  }
}

function isSame(a: Contents, b: Contents): boolean {
  const isSameFile = (one: Buffer | null, other: Buffer | null) =>
    one === null || other === null ? one === other : one.equals(other);
  return isSameFile(a.privateKey, b.privateKey) && isSameFile(a.publicKey, b.publicKey);
}
