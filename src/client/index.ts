export type { Caller, ClientMethod, OpenStream, StreamListener } from "./caller.ts";
export { CompactedHistoryError } from "./caller.ts";
export { type CallsOf, openAnswers } from "./calls.ts";
export { Client } from "./client.ts";
export { additionProblem, counterStep, counterValue, counterWrite } from "./counter.ts";
export { dial, dialFailureText } from "./dial.ts";
export { type Endpoint, type EndpointResult, parseEndpoint } from "./endpoint.ts";
export { EtcdClient } from "./etcd-client.ts";
export {
  expiryAfter,
  type LeaseCalls,
  type PutExpiry,
  refreshRequest,
  sendExpiringPut,
  sendExpiringTxn,
} from "./expiring-write.ts";
export { fromJson } from "./fetch/json-messages.ts";
export { historyProblem, revisionAtRequest } from "./history.ts";
export { type ChildrenRequest, childrenOf, type KeyChild } from "./key-tree.ts";
export {
  keepLeaseAlive,
  type LeaseKeeper,
  type LeaseListener,
  renewLease,
} from "./lease-keeper.ts";
export {
  firstOf,
  ifCreatedAt,
  leavePlace,
  leaveUnlessFirst,
  linePrefix,
  type Newcomer,
  type Place,
  placeKey,
  takePlace,
  untilDeleted,
  waitForTurn,
  watchOnce,
} from "./line.ts";
export { LocalClock } from "./local-clock.ts";
export { MemberCaller } from "./member-caller.ts";
export { cleanupContext, discardLease } from "./member-cleanup.ts";
export type { EncodedResponse } from "./member-messages.ts";
export { MessageQueue } from "./message-queue.ts";
export type {
  AttemptFailure,
  CallOptions,
  ClientOptions,
  Dial,
  EmbeddedLink,
  PeerAddresses,
  StoreTarget,
  TlsOptions,
} from "./options.ts";
export { isTlsByDefault } from "./options.ts";
export {
  abortSignal,
  callback,
  checkOptions,
  nonNegative,
  type Rules,
  reject,
  string,
  tagOf,
  warnOnce,
} from "./public/arguments.ts";
export { millisecondsOf } from "./public/values.ts";
export { resumeRevision } from "./resume-revision.ts";
export { withoutCode } from "./retry.ts";
export { etcdErrorOf, rpcErrorText, statusOf } from "./status.ts";
export type { WatchClient } from "./watch.ts";
export type { WatchHandle, WatchListener } from "./watcher.ts";
