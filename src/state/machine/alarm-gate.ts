/**
 * Refuses commands that active alarms forbid. Alarms are replicated, so all members decide alike.
 */

import {
  AlarmType,
  decodeTxnRequest,
  type EtcdError,
  errCorrupt,
  errNoSpace,
  type TxnRequest,
} from "../../api/index.ts";
import { commandRow } from "../../base/command-table.ts";
import type { Alarms } from "../cluster/index.ts";
import { type Command, CommandKind } from "./command.ts";
import { txnCost } from "./request-checks.ts";

/** `txn` is the request of a transaction, if the caller has decoded it already. */
export function alarmGate(alarms: Alarms, command: Command, txn?: TxnRequest): EtcdError | null {
  return (
    (alarms.isActive(AlarmType.CORRUPT) ? refuseOnCorruptData(command) : null) ??
    (alarms.isActive(AlarmType.NOSPACE) ? refuseOnFullDisk(command, takesSpace, txn) : null)
  );
}

export function refuseOnCorruptData({ kind }: Command): EtcdError | null {
  return commandRow(kind)?.rejectedUnder.includes("CORRUPT") ? errCorrupt : null;
}

/**
 * Refuses a command on a full disk, but no transaction that takes no space, because it may free
 * some.
 */
export function refuseOnFullDisk(
  { kind, request }: Command,
  takesSpace: (request: TxnRequest) => boolean,
  decoded?: TxnRequest,
): EtcdError | null {
  if (!commandRow(kind)?.rejectedUnder.includes("NOSPACE")) return null;
  if (kind !== CommandKind.txn) return errNoSpace;
  return takesSpace(decoded ?? decodeTxnRequest(request)) ? errNoSpace : null;
}

export function takesSpace(request: TxnRequest): boolean {
  return txnCost(request) > 0;
}
