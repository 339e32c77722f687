const SLOW_DISK = /slow fdatasync|WAL sync has been stalled/;

/** Returns what a spy on `console.warn` has received, without the warnings that depend on the speed of the disk. */
export function warningsOf(spy: { mock: { calls: unknown[][] } }): unknown[] {
  return spy.mock.calls.flat().filter((text) => !SLOW_DISK.test(String(text)));
}
