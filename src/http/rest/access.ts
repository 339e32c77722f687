/** Users, and the keys that their roles let them read and write. */
import * as z from "zod/mini";
import { accessOverview } from "../../api/answers/index.ts";
import {
  decodePermission,
  type MethodName,
  type Permission,
  PermissionType,
  PieceReader,
} from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import { equalBytes, prefixRangeEnd, utf8Text } from "../../base/bytes.ts";
import { largeJsonResponse } from "./json-texts.ts";
import { HEADER_TAG, hold } from "./member-calls.ts";
import { type Call, type Operation, operation } from "./operation.ts";

export const accessOperation: Operation = operation({
  method: "GET",
  path: "/access",
  summary: "See users, and what their roles let them do",
  query: z.strictObject({}),
  answers: { 200: "All users and roles.", 403: "While authentication is on, this is for root." },
  result: accessOverview,
  async run(call) {
    const { enabled } = await call.client.auth.authStatus({}, { signal: call.signal });
    const users: object[] = [];
    for (const name of await listOf(call, "UserList", {}, utf8Text)) {
      users.push({ name, roles: await listOf(call, "UserGet", { name }, utf8Text) });
    }
    const roles: object[] = [];
    const permissionOf = (bytes: Uint8Array): object => shownPermission(decodePermission(bytes));
    for (const name of await listOf(call, "RoleList", {}, utf8Text)) {
      roles.push({
        name,
        permissions: await listOf(call, "RoleGet", { role: name }, permissionOf),
      });
    }
    return largeJsonResponse(call, { isEnabled: enabled, users, roles });
  },
});

/** Makes a call whose response has only a header and one list, and returns the list. */
async function listOf<Item>(
  { encoded, memory, run }: Call,
  method: MethodName,
  request: object,
  decode: (bytes: Uint8Array) => Item,
): Promise<Item[]> {
  const reader = new PieceReader(await encoded.unary(method, request));
  hold(memory, reader.byteCount);
  function* items(): Steps<Item[]> {
    const list: Item[] = [];
    while (reader.leftBytes > 0) {
      const tag = reader.varint();
      const bytes = reader.take(reader.varint());
      if (tag !== HEADER_TAG) list.push(decode(bytes));
      budget.spendItem(bytes.length);
      if (budget.isSpent()) yield;
    }
    return list;
  }
  return run(items());
}

function shownPermission({ permType, key, range_end }: Permission): object {
  const read = permType !== PermissionType.WRITE;
  const write = permType !== PermissionType.READ;
  return { read, write, ...reachOf(key, range_end) };
}

/** Says for which keys a range stands. A zero byte begins before every key, and as an end it means none. */
function reachOf(key: Uint8Array, end: Uint8Array): object {
  const isZero = ({ length, 0: first }: Uint8Array) => length === 1 && first === 0;
  if (end.length === 0) return { key };
  if (isZero(end) && (key.length === 0 || isZero(key))) return { prefix: "" };
  if (equalBytes(prefixRangeEnd(key), end) && !isZero(end)) return { prefix: key };
  return { from: key, ...(isZero(end) ? {} : { to: end }) };
}
