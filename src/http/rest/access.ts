/** Users, and the keys that their roles let them read and write. */
import * as z from "zod/mini";
import { accessOverview, type ShownPermission } from "../../api/answers/index.ts";
import {
  decodePermission,
  errRoleNotFound,
  errUserNotFound,
  type MethodName,
  type Permission,
  PermissionType,
  PieceReader,
} from "../../api/index.ts";
import {
  concatBytes,
  EMPTY_BYTES,
  equalBytes,
  latin1Text,
  prefixRangeEnd,
  utf8Text,
} from "../../base/bytes.ts";
import { streamedResponse, type Texts } from "../fetch/streamed-response.ts";
import { JSON_TYPE } from "./answers.ts";
import { jsonTexts } from "./json-texts.ts";
import { HEADER_TAG, hold } from "./member-calls.ts";
import { jsonBytes } from "./names.ts";
import { type Call, type KeyRange, type Operation, operation } from "./operation.ts";

/** Maximum number and size of the ranges in /status, which clients poll. */
const OWN_RANGES_MAX = 500;
const OWN_BYTES_MAX = 64 * 1024;
const NUL = new Uint8Array([0]);

export const accessOperation: Operation = operation({
  method: "GET",
  path: "/access",
  summary: "List users, roles and their permissions",
  query: z.strictObject({}),
  answers: {
    200: "All users and roles.",
    403: "Authentication is enabled, and the user does not have the root role.",
  },
  result: accessOverview,
  run: (call) => streamedResponse(overview(call), { "Content-Type": JSON_TYPE }, call.run),
});

/** Yields the overview one user or role at a time, so that only their names are held. */
async function* overview(call: Call): AsyncGenerator<Texts, void> {
  const { enabled } = await call.client.auth.authStatus({}, { signal: call.signal });
  const users = await readList(call, "UserList", {});
  const roles = await readList(call, "RoleList", {});
  yield [`{"isEnabled":${enabled},"users":[`];
  yield* entries(users, async (name) => ({
    name,
    roles: mapped(await readList(call, "UserGet", { name }), utf8Text),
  }));
  yield ['],"roles":['];
  const permissionOf = (bytes: Uint8Array): object => shownPermission(decodePermission(bytes));
  yield* entries(roles, async (name) => ({
    name,
    permissions: mapped(await readList(call, "RoleGet", { role: name }), permissionOf),
  }));
  yield ["]}\n"];
}

/** Yields an entry for each name. Users and roles that were deleted meanwhile are left out. */
async function* entries(
  names: Iterable<Uint8Array>,
  read: (name: string) => Promise<object>,
): AsyncGenerator<Texts, void> {
  let separator = "";
  for (const name of names) {
    try {
      yield after(separator, jsonTexts(await read(utf8Text(name))));
      separator = ",";
    } catch (error) {
      if (error !== errUserNotFound && error !== errRoleNotFound) throw error;
    }
  }
}

function* after(first: string, rest: Texts): Generator<string, void> {
  yield first;
  yield* rest;
}

function* mapped<Item>(
  items: Iterable<Uint8Array>,
  decode: (bytes: Uint8Array) => Item,
): Generator<Item, void> {
  for (const item of items) yield decode(item);
}

/**
 * Makes a call whose response has only a header and one list, and returns the encoded items. The
 * response counts as held until all of them have been read.
 */
async function readList(
  { encoded, memory }: Call,
  method: MethodName,
  request: object,
): Promise<Iterable<Uint8Array>> {
  const reader = new PieceReader(await encoded.unary(method, request));
  hold(memory, reader.byteCount);
  function* items(): Generator<Uint8Array, void> {
    while (reader.leftBytes > 0) {
      const tag = reader.varint();
      const bytes = reader.take(reader.varint());
      if (tag !== HEADER_TAG) yield bytes;
    }
    memory.release(reader.byteCount);
  }
  return items();
}

function shownPermission({ permType, key, range_end }: Permission): object {
  const read = permType !== PermissionType.WRITE;
  const write = permType !== PermissionType.READ;
  return { read, write, ...reachOf(key, range_end) };
}

/** Returns the merged permissions of a caller without the root role, unless they are too many. */
export function ownPermissions({ member, caller }: Call): ShownPermission[] | undefined {
  const ranges = member.rangesOf(caller);
  if (ranges === null) return undefined;
  const all = [...ranges.readable, ...ranges.writable];
  const bytes = all.reduce((sum, { start, end }) => sum + start.length + (end?.length ?? 0), 0);
  if (all.length > OWN_RANGES_MAX || bytes > OWN_BYTES_MAX) return undefined;
  const permissions = new Map<string, ShownPermission>();
  const permissionFor = ({ start, end }: KeyRange): ShownPermission => {
    const isKey = end !== null && equalBytes(end, concatBytes([start, NUL]));
    const id = `${start.length} ${latin1Text(start)}${latin1Text(end ?? NUL)}`;
    const reach = Object.entries(reachOf(start, isKey ? EMPTY_BYTES : (end ?? NUL)));
    const shown = Object.fromEntries(reach.map(([name, key]) => [name, jsonBytes(key)]));
    if (!permissions.has(id)) permissions.set(id, { read: false, write: false, ...shown });
    return permissions.get(id)!;
  };
  for (const range of ranges.readable) permissionFor(range).read = true;
  for (const range of ranges.writable) permissionFor(range).write = true;
  return [...permissions.values()];
}

/** Says for which keys a range stands. A zero byte begins before every key, and as an end it means none. */
function reachOf(key: Uint8Array, end: Uint8Array): Record<string, Uint8Array> {
  const isZero = ({ length, 0: first }: Uint8Array) => length === 1 && first === 0;
  if (end.length === 0) return { key };
  if (isZero(end) && (key.length === 0 || isZero(key))) return { prefix: EMPTY_BYTES };
  if (equalBytes(prefixRangeEnd(key), end) && !isZero(end)) return { prefix: key };
  return { from: key, ...(isZero(end) ? {} : { to: end }) };
}
