export { dialWith } from "./connection/dial.ts";
export type { PeerPage, PeerPageFailure } from "./connection/fetch-peer-page.ts";
export { fetchPeerPage } from "./connection/fetch-peer-page.ts";
export { checkJoinSecret, JOIN_SECRETS_MAX, type JoinSecrets } from "./connection/join-secret.ts";
export type { PeerStatistics } from "./connection/peer-counters.ts";
export type { PeerLimits } from "./connection/peer-services.ts";
export { PEER_LIMITS } from "./connection/peer-services.ts";
export { type Dial, DialFailure, type Dialing, type PeerSocket } from "./connection/peer-socket.ts";
export { hostField, parsePeerUrl } from "./connection/peer-url.ts";
export type {
  Lane,
  LinkRates,
  PeerAddress,
  PeerAnswer,
  PeerEvents,
  PeerTransport,
  SnapshotMessage,
  SnapshotSink,
  SnapshotSource,
  SnapshotTransfer,
} from "./port.ts";
export { downGraceMs } from "./transport/outage.ts";
export { refuseUpgrade } from "./transport/peer-acceptor.ts";
export { PROBE_BYTES_MAX } from "./transport/rate-probe.ts";
export { SocketPeerTransport } from "./transport/socket-peer-transport.ts";
export { PEER_PATH } from "./wire/hello.ts";
export { parseResponseHead, requestHead } from "./wire/http-head.ts";
export type { LeaseSettings } from "./wire/lease-settings.ts";
export { leaseObstacle, NEVER_MET } from "./wire/lease-settings.ts";
export { laneOf, messageBytes } from "./wire/message-codec.ts";
