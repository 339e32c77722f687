import { DAMAGE_ADVICE, TreeDamage } from "../bbolt/index.ts";

/**
 * The database has content that no etcd or cairn writes, or lacks necessary rows. Thrown when it is
 * opened, read, swept or hashed.
 */
export class DatabaseDamage extends Error {
  override name = "DatabaseDamage";
  readonly path: string;
  readonly reason: string;
  constructor(path: string, reason: string) {
    super(`${path}: ${reason}; ${DAMAGE_ADVICE}`);
    this.path = path;
    this.reason = reason;
  }
}

/** Any kind of corruption of a database file. */
export type Corruption = TreeDamage | DatabaseDamage;

export function isCorruption(error: unknown): error is Corruption {
  return error instanceof TreeDamage || error instanceof DatabaseDamage;
}
