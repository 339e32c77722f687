/** Texts in the log and the errors of an embedded member that its program recognizes or repeats. */

/** Logged by a member that has checked its bucket; see `AWAIT_CALL_VARIABLE`. */
export const AWAITING_CALL = "waiting for the program's first call before taking over the archive";

/** Warning of a member that repeats its start after a transient error of the bucket. */
export const RETRYING_START = "failed to open the archive; retrying";

/** Logged by a member of `open` that repeats a single request to its bucket. */
export const RETRYING_REQUEST = "a request to the bucket has failed; retrying";
export const BUCKET_RECOVERED = "requests to the bucket are succeeding again";

/** Part of the error with which a member of `open` exits if a later start may succeed. */
export const BUCKET_UNAVAILABLE = "the bucket is unavailable";
/** Start of the error for a write that has timed out, and that a shared store can no longer commit. */
export const NOT_APPLIED = "etcdserver: request timed out, and was not applied";

/** A sharing member logs this with the field `store`. Its successors get that as the value of `RESTART_VARIABLE`. */
export const JOINED_STORE = "joined the shared store";

export const CREATION_ADVICE =
  'check the endpoint. For a new store, add --create --yes to "restore --snapshot", ' +
  '"restore --from" or "import"';

/** Part of the error that calls get while an opened directory is missing. */
export const STORE_MISSING = "was removed or moved while it was open";

/** A member logs this if it stops although its archive lacks acknowledged writes. */
export const UNARCHIVED_STOP = "stopped before all writes were archived";
