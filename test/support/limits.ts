// How long tests wait for what must come. A test waits for a condition and never for time, so these limits are
// reached only when something is wrong; they are long enough for a machine ten times slower than usual.

/** A test that takes longer hangs. */
export const TEST_MS = 600_000;

/** For a simulation that bounds its own turns, and whose many seeds may take longer than `TEST_MS`. */
export const NO_TIMEOUT = 0;

/** For one condition: a start, an answer, a line of a log. */
export const WAIT_MS = 120_000;

/** Flags for `etcdctl` and `cairn ctl`. The dial timeout also limits a login, whose password hash is slow by design. */
export const CTL_TIMEOUTS = ["--dial-timeout=60s", "--command-timeout=60s"];
