/** Port to the keys that encrypt objects of an archive. */
export interface ObjectKeys {
  /** Returns the ids of all keys, the newest last. */
  ids(): readonly string[];
  /** Returns the key for new objects. */
  newest(): Promise<ObjectKey>;
  /** Returns null if there is no such key. */
  find(id: string): Promise<ObjectKey | null>;
  /** Reads the keys again. Returns false if that fails, in which case the earlier keys stay in use. */
  reload?(): Promise<boolean>;
}

export interface ObjectKey {
  /** Id of the key in 16 hex digits, which does not reveal the key. */
  readonly id: string;
  /**
   * Encrypts in parts, with other work in between. The context is not stored, and must be the same
   * for decryption.
   */
  encrypt(bytes: Uint8Array, context: Uint8Array): Promise<readonly Uint8Array[]>;
  /** Returns null if the bytes were changed, or belong to another context. */
  decrypt(bytes: Uint8Array, context: Uint8Array): Uint8Array | null;
}
