/**
 * Parts of a member's error messages by which commands and the console recognize an error. They also talk to members
 * of other releases, so these texts must not change.
 */

export const NO_SPACE = "database space exceeded";
export const CORRUPT_DATABASE = "corrupt database file";
export const AWAITING_RESTORE = "the cluster was started with --await-restore";
