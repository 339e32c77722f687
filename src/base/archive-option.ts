/** The option `archive` of `open`, as the program, the member and the directory know it. */

/** The archive of an opened directory. `keyFile` is an absolute path, or empty. */
export interface Backup {
  readonly archive: string;
  readonly keyFile: string;
  /** The option `archiveTakeover`. It matters only for the start of a member, so it is no part of the greeting. */
  readonly takesOver?: boolean;
}

/** The option `archive` that ends the backups. `false` cannot, because `isProduction && url` would do so by mistake. */
export const NO_ARCHIVE = "none";

/**
 * File in a data directory that once had an archive. It contains `NO_ARCHIVE` if a program has ended the backups.
 * Earlier releases leave it empty whenever they run without the archive, which is no such request.
 */
export const ARCHIVE_OMITTED_FILE = "archive-omitted";
