import type { Position } from "../witness-memory.ts";
import type { OwnLog } from "../witness-records.ts";

/** Returns the log of a member that has a leader, and remembers nothing yet. */
export function testLog(identity: string): OwnLog {
  let position: Position | null = null;
  const write = async (next: Position): Promise<void> => {
    position = next;
  };
  const memory = { read: () => position, write };
  return { startTerm: 0, identity: () => identity, hasLeader: () => true, memory };
}
