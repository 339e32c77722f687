/** Files of a self-managed member that has no log yet, or has given its log up. */
import * as z from "zod/mini";
import { JSON_ID } from "../../base/json-ids.ts";
import { FORMER_MEMBER, memberPaths } from "../../base/member-paths.ts";
import type { Identity } from "../../self-managed/index.ts";
import type { MemberOptions } from "../../server/index.ts";
import { moveMemberAside, readJsonFile, removeFile, writeJsonFile } from "../../storage/index.ts";
import { IDENTITY } from "./survey.ts";

const FILE = "newcomer.json";
const STORED = z.object({ id: JSON_ID, founders: z.array(IDENTITY) });

/** The ID with which a member will start, and the founding set that it has agreed to. */
export interface Newcomer {
  readonly id: bigint;
  readonly founders: readonly Identity[];
}

export function randomMemberId({ random }: MemberOptions): bigint {
  return (BigInt(random.uint32()) << 32n) | BigInt(random.uint32() || 1);
}

export class MemberFiles {
  readonly #options: MemberOptions;
  readonly #directory: string;
  readonly #formerDirectory: string;

  constructor(options: MemberOptions) {
    this.#options = options;
    this.#directory = memberPaths(options.dataDirectory, "").memberDirectory;
    this.#formerDirectory = `${options.dataDirectory}/${FORMER_MEMBER}`;
  }

  /** Reads the newcomer, or creates it. A database that has lost its log is set aside first. */
  openNewcomer(): Newcomer {
    const { disk, dataDirectory } = this.#options;
    const stored = readJsonFile(disk, this.#directory, FILE, STORED);
    if (stored !== null) {
      // The previous process may have ended before the name of the file was durable.
      disk.syncDirectory(this.#directory);
      return stored;
    }
    if (disk.exists(memberPaths(dataDirectory, "").databasePath)) {
      this.setAside("the database has no write-ahead log");
    }
    return this.renewId();
  }

  renewId(): Newcomer {
    const id = randomMemberId(this.#options);
    return this.record({ id, founders: [] });
  }

  record(newcomer: Newcomer): Newcomer {
    const { disk } = this.#options;
    disk.makeDirectory(this.#directory);
    writeJsonFile(disk, this.#directory, FILE, newcomer);
    return newcomer;
  }

  /**
   * Called once the log holds the ID. If the log is lost later, the ID is lost with it. Returns whether this
   * is the first start with the log.
   */
  forgetNewcomer(): boolean {
    return removeFile(this.#options.disk, this.#directory, FILE);
  }

  /** Returns whether this data directory has files that were set aside. */
  isFormer(): boolean {
    return this.#options.disk.exists(this.#formerDirectory);
  }

  /** Moves the files of a closed member aside, in place of any that were there. */
  setAside(reason: string): void {
    const { disk, dataDirectory, logger } = this.#options;
    moveMemberAside(disk, dataDirectory, FORMER_MEMBER);
    const fields = { reason, path: this.#formerDirectory };
    logger.warn("moved this member's data aside; it will rejoin as a new member", fields);
  }
}
