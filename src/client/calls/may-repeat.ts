/** Tells whether a call may reach members twice. Some methods that can change the store do not with every request. */
import type {
  AlarmRequestInit,
  CampaignRequestInit,
  LockRequestInit,
  RequestOpInit,
  RpcRow,
  TxnRequestInit,
} from "../../api/index.ts";

const BY_REQUEST = new Map<string, (request: never) => boolean>([
  ["/etcdserverpb.KV/Txn", onlyReads],
  ["/etcdserverpb.Maintenance/Alarm", ({ action = 0 }: AlarmRequestInit) => action === 0],
  ["/v3lockpb.Lock/Lock", keepsPlace],
  ["/v3electionpb.Election/Campaign", keepsPlace],
]);

export function mayRepeat(
  { path, isRead }: Pick<RpcRow, "path" | "isRead">,
  request: unknown,
): boolean {
  return isRead || BY_REQUEST.get(path)?.(request as never) === true;
}

/** Returns whether a unary call may change the content of the store. */
export function mayWrite(method: Pick<RpcRow, "path" | "isRead">, request: unknown): boolean {
  if (/\/(?:Authenticate|Defragment)$/.test(method.path)) return false;
  return BY_REQUEST.get(method.path) === keepsPlace || !mayRepeat(method, request);
}

export function onlyReads({ success = [], failure = [] }: TxnRequestInit): boolean {
  const isRead = ({ request_range, request_txn }: RequestOpInit): boolean =>
    request_range !== undefined || (request_txn !== undefined && onlyReads(request_txn));
  return success.every(isRead) && failure.every(isRead);
}

/** A client that asks again with the same lease keeps its place in the line. */
function keepsPlace({ lease = 0n }: LockRequestInit | CampaignRequestInit): boolean {
  return lease !== 0n;
}
