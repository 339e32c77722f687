/**
 * Kinds of entries in the replicated log. The numbers are on disks and between members, and never
 * change.
 */

/** Command for the state machine. The first entry of a leader has no data. */
export const ENTRY_COMMAND = 0;
export const ENTRY_MEMBERSHIP = 1;

/** Memory that an entry takes besides its data: the objects of the runtime, and references to them. */
export const ENTRY_MEMORY_BYTES = 160;
