/**
 * Makes an entry of etcd's log out of one of cairn's, for the way back: same term, same index, same
 * effect. Commands that etcd lacks must have been replaced before (equivalent-commands.ts), unless
 * their rows say that they are omitted.
 */

import { encoded, ProtoWriter } from "../api/index.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import { commandRow } from "../base/command-table.ts";
import { ENTRY_MEMBERSHIP } from "../base/entry-kind.ts";
import type { Entry } from "../raft/index.ts";
import { MEMBER_ITSELF, ROOT } from "../state/auth/index.ts";
import { type Command, decodeCommand, decodeMembershipEntry } from "../state/machine/index.ts";
import { EtcdProblem } from "./etcd-problem.ts";
import { EntryType, type EtcdEntry, encodeRequestHeader } from "./generated/messages.ts";
import { membershipToEtcd } from "./member-change.ts";
import { fieldOfKind, HEADER_FIELD } from "./requests.ts";

const BYTES = 2;

/** Throws EtcdProblem where the entry is none that cairn writes. */
export function entryToEtcd({ term, index, kind, data }: Entry): EtcdEntry {
  if (kind === ENTRY_MEMBERSHIP) {
    const change = decodeMembershipEntry(data);
    if (change === null)
      throw new EtcdProblem(`entry ${index} does not contain a membership change`);
    return { type: EntryType.CHANGE, term, index, data: membershipToEtcd(change) };
  }
  const request = data.length === 0 ? EMPTY_BYTES : requestOf(index, data);
  return { type: EntryType.NORMAL, term, index, data: request };
}

function requestOf(index: number, data: Uint8Array): Uint8Array {
  const command = decodeCommand(data);
  if (command !== null && commandRow(command.kind)?.exportAs === "omitted") return EMPTY_BYTES;
  const field = command === null ? undefined : fieldOfKind(command.kind);
  if (command === null || field === undefined || command.startMs > 0) {
    throw new EtcdProblem(`entry ${index} contains a command that etcd does not support`);
  }
  const header = {
    // Nobody waits for this id.
    id: index,
    userName: isOfMember(command) ? ROOT : command.userName,
    authRevision: command.authRevision,
  };
  const writer = new ProtoWriter(command.request.length + 64);
  writer.bytesField(HEADER_FIELD * 8 + BYTES, encoded(encodeRequestHeader, header));
  writer.bytesField(field * 8 + BYTES, command.request);
  return writer.finish();
}

/**
 * Tells whether the member itself made the command, such as the end of a lease with all its keys.
 * etcd's members do that in the name of root, and refuse it without a name when users are on.
 */
function isOfMember({ userName, authRevision }: Command): boolean {
  return userName === "" && authRevision === MEMBER_ITSELF.authRevision;
}
