/**
 * The fields of etcd's InternalRaftRequest: which command of cairn each one is. The request inside is
 * the same protobuf message in both logs.
 */
import { COMMAND_ROWS, commandRow } from "../base/command-table.ts";

export const HEADER_FIELD = 100;

const KIND_BY_FIELD: ReadonlyMap<number, number> = new Map(
  COMMAND_ROWS.flatMap(({ kind, inEtcd }) => (inEtcd === null ? [] : [[inEtcd.field, kind]])),
);

/** Returns whether etcd applies a request without checking its user. */
export function isForAnybody(kind: number): boolean {
  return commandRow(kind)?.inEtcd?.checksUser === false;
}

/** A test of downgrades, the one request that version 3.5 does not know. */
const FIRST_SINCE_36 = 9900;

export function isSince36(field: number): boolean {
  return field >= FIRST_SINCE_36;
}

/** Requests that change nothing: the old place of the id, reads of keys, users and roles. */
const WITHOUT_EFFECT: ReadonlySet<number> = new Set([1, 3, 1013, 1102, 1106, 1107, 1202]);

/** Returns the kind of command for a field of etcd's request, or undefined if cairn has none. */
export function kindOfField(field: number): number | undefined {
  return KIND_BY_FIELD.get(field);
}

export function fieldOfKind(kind: number): number | undefined {
  return commandRow(kind)?.inEtcd?.field;
}

export function isWithoutEffect(field: number): boolean {
  return WITHOUT_EFFECT.has(field);
}
