/** The member's side of the files through which `cairn util recover-quorum` requests a recovery. */
import {
  RECOVERY_ACCEPTED,
  RECOVERY_COMPLETED,
  RECOVERY_EXPIRY,
  RECOVERY_PLAN,
  RECOVERY_PREVIEW,
  RECOVERY_REJECTED,
  RECOVERY_REQUEST,
  RECOVERY_WITHOUT_ARCHIVE,
  REPLACED_MEMBER,
} from "../../base/member-paths.ts";
import type { Disk, Logger } from "../../io/index.ts";
import type { MemberOptions } from "../../server/index.ts";
import { removeFile, writeTextFile } from "../../storage/index.ts";

export class RecoveryFiles {
  readonly #disk: Disk;
  readonly #logger: Logger;
  readonly #dataDirectory: string;
  readonly #directory: string;

  constructor({ disk, logger, dataDirectory }: MemberOptions) {
    this.#disk = disk;
    this.#logger = logger;
    this.#dataDirectory = dataDirectory;
    this.#directory = `${dataDirectory}/member`;
  }

  hasRequest(): boolean {
    return this.#has(RECOVERY_REQUEST) || this.#has(RECOVERY_PREVIEW);
  }

  /** Like `hasRequest`, but does not block the member if its disk hangs. */
  async hasRequestInBackground(): Promise<boolean> {
    const { existsInBackground } = this.#disk;
    if (existsInBackground === undefined) return this.hasRequest();
    const has = (name: string) => existsInBackground(`${this.#directory}/${name}`);
    return (await has(RECOVERY_REQUEST)) || has(RECOVERY_PREVIEW);
  }

  isAccepted(): boolean {
    return this.#has(RECOVERY_ACCEPTED);
  }

  isPreview(): boolean {
    return !this.#has(RECOVERY_REQUEST);
  }

  /** Returns the time at which the request expires. A request without that time has expired. */
  expiryMs(): number {
    const name = this.#expiryName();
    return name === undefined ? 0 : Number(name.slice(RECOVERY_EXPIRY.length));
  }

  allowsUnreachableArchive(): boolean {
    return this.#has(RECOVERY_WITHOUT_ARCHIVE);
  }

  /** Removes what an earlier process has left, when a member starts. That ends the wait of the command. */
  discardLeftovers(isRecovering: boolean): void {
    if (!isRecovering && removeFile(this.#disk, this.#directory, RECOVERY_ACCEPTED)) {
      this.#logger.warn("a restart has interrupted the recovery of the quorum");
    }
  }

  /** Tells the command what the recovery does. That completes a request for a preview. */
  describe(text: string): void {
    this.#write(RECOVERY_PLAN, text);
    this.#remove(RECOVERY_PREVIEW);
  }

  /** Returns false if the command has withdrawn its request. */
  accept(): boolean {
    const isAccepted = this.#rename(RECOVERY_REQUEST, RECOVERY_ACCEPTED);
    const expiry = this.#expiryName();
    if (isAccepted && expiry !== undefined) this.#remove(expiry);
    return isAccepted;
  }

  /** Reports the reason to the waiting command. Does nothing if there is no request. */
  reject(reason: string): void {
    if (!this.hasRequest()) return;
    const names = [RECOVERY_REQUEST, RECOVERY_PREVIEW, this.#expiryName()];
    // The request may belong to another user, so the reason goes into a file of the member.
    this.#write(RECOVERY_REJECTED, reason);
    for (const name of names) if (name !== undefined) this.#remove(name);
    this.#logger.warn("rejected the request to recover the quorum", { reason });
  }

  /** Rejects a request that was already accepted. */
  fail(reason: string): void {
    this.#write(RECOVERY_REJECTED, reason);
    removeFile(this.#disk, this.#directory, RECOVERY_ACCEPTED);
  }

  /** Carries the accepted request over to the files that a restore has put in place. */
  keepAfterRestore(): void {
    this.#write(RECOVERY_ACCEPTED, "");
    removeFile(this.#disk, `${this.#dataDirectory}/${REPLACED_MEMBER}`, RECOVERY_ACCEPTED);
  }

  /** Reports to the waiting command that the member serves as the only voter. */
  complete(): void {
    this.#rename(RECOVERY_ACCEPTED, RECOVERY_COMPLETED);
  }

  #expiryName(): string | undefined {
    return this.#disk.list(this.#directory).find((name) => name.startsWith(RECOVERY_EXPIRY));
  }

  #has(name: string): boolean {
    return this.#disk.exists(`${this.#directory}/${name}`);
  }

  #write(name: string, text: string): void {
    writeTextFile(this.#disk, `${this.#directory}/${name}`, text);
  }

  /** The command may remove the file at the same time. */
  #remove(name: string): void {
    try {
      if (this.#has(name)) this.#disk.remove(`${this.#directory}/${name}`);
    } catch (error) {
      if (this.#has(name)) throw error;
    }
  }

  /** Returns false if the file does not exist, or the command removes it first. */
  #rename(from: string, to: string): boolean {
    if (!this.#has(from)) return false;
    try {
      this.#disk.rename(`${this.#directory}/${from}`, `${this.#directory}/${to}`);
    } catch (error) {
      if (this.#has(from)) throw error;
      return false;
    }
    return true;
  }
}
