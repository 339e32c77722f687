/**
 * Opens a connection to a peer URL. This is the only file of peer/ that opens sockets. With https,
 * the certificate of the server must be signed by the trusted CA and name the host of the URL, and
 * this member presents its own certificate.
 */

import { connect as connectPlain, isIP, type Socket } from "node:net";
import { connect as connectTls, type TLSSocket } from "node:tls";
import type { PeerCause } from "../../base/causes.ts";
import { dialErrorText, hostLookups } from "../../io/dns/index.ts";
import { type DialingTls, handshakeErrorText, NOT_TLS, TlsConfigError } from "../../tls/index.ts";
import {
  type Dial,
  DialFailure,
  type Dialing,
  dialTimeout,
  type PeerSocket,
} from "./peer-socket.ts";
import { type PeerTarget, parsePeerUrl } from "./peer-url.ts";

/** Errors of the network, and their causes. The next attempt may succeed at once. */
const NETWORK_ERRORS: ReadonlyMap<string, PeerCause | undefined> = new Map([
  ["ECONNRESET", undefined],
  ["EHOSTUNREACH", "unreachable"],
  ["ENETUNREACH", "unreachable"],
  ["EPIPE", undefined],
  ["ETIMEDOUT", "timeout"],
]);

interface From {
  readonly tls: DialingTls | undefined;
  readonly localAddress: string | undefined;
}

/**
 * Without `tls`, https URLs are dialed with the system's CAs and without a certificate. Without
 * `localAddress` the system chooses the address from which it dials.
 */
export function dialWith(tls: DialingTls | undefined, localAddress?: string): Dial {
  const from = { tls, localAddress };
  return (url, timeoutMs, done) => dial(url, from, timeoutMs, done);
}

function dial(
  url: string,
  from: From,
  timeoutMs: number,
  done: (outcome: PeerSocket | DialFailure) => void,
): Dialing {
  let open = true;
  const settle = (outcome: PeerSocket | DialFailure): void => {
    if (!open) return;
    open = false;
    clearTimeout(timer);
    done(outcome);
  };
  const timer = setTimeout(() => {
    const { reason, cause } = dialTimeout(url, isConnected);
    settle(new DialFailure(reason, false, false, cause));
    socket?.destroy();
  }, timeoutMs);
  const socket = connect(url, from, settle);
  // Without TLS, this event has already ended the dial.
  let isConnected = false;
  socket?.once("connect", () => {
    isConnected = true;
  });
  return {
    isInHandshake: () => open && isConnected,
    cancel: () => {
      if (!open) return;
      open = false;
      clearTimeout(timer);
      socket?.destroy();
    },
  };
}

/** Returns null if no socket could be made. `settle` gets the reason in a later turn. */
function connect(
  url: string,
  from: From,
  settle: (outcome: PeerSocket | DialFailure) => void,
): Socket | null {
  const failLater = (reason: string): null => {
    setTimeout(() => settle(new DialFailure(reason, true)), 0);
    return null;
  };
  const target = parsePeerUrl(url);
  if (target === null) return failLater(`bad peer URL ${url}`);
  let socket: Socket;
  try {
    socket = target.isTls ? secureSocket(target, from, settle) : plainSocket(target, from);
  } catch (error) {
    if (!(error instanceof TlsConfigError)) return failLater(`dial ${url}: ${String(error)}`);
    return failLater(error.message);
  }
  socket.on("error", (error: NodeJS.ErrnoException) => {
    const { code = "" } = error;
    const isRefusal = !NETWORK_ERRORS.has(code);
    const ofNetwork = dialErrorText(target.host, code);
    const why = ofNetwork ?? handshakeErrorText(error);
    const isOfTls = target.isTls && isRefusal && ofNetwork === null;
    const cause = isOfTls ? (why === NOT_TLS ? "no-tls" : "certificate") : NETWORK_ERRORS.get(code);
    settle(new DialFailure(`dial ${url}: ${why}`, isRefusal, code === "ECONNREFUSED", cause));
  });
  socket.on("close", () => settle(new DialFailure(`dial ${url}: connection closed`, false)));
  if (!target.isTls) socket.on("connect", () => settle(socket));
  socket.setNoDelay(true);
  return socket;
}

function plainSocket({ host, port, path }: PeerTarget, { localAddress }: From): Socket {
  return path === ""
    ? connectPlain({ host, port, lookup: hostLookups.forDial, ...own(localAddress) })
    : connectPlain({ path });
}

function own(localAddress: string | undefined): { localAddress?: string } {
  return localAddress === undefined ? {} : { localAddress };
}

function secureSocket(
  target: PeerTarget,
  { tls, localAddress }: From,
  settle: (outcome: PeerSocket | DialFailure) => void,
): TLSSocket {
  const { host, port, path } = target;
  const material = tls === undefined ? { rejectUnauthorized: true } : tls.clientOptions();
  const address =
    path === "" ? { host, port, lookup: hostLookups.forDial, ...own(localAddress) } : { path };
  const serverName = tls?.files.serverName || host;
  const socket = connectTls({
    ...address,
    ...material,
    // A server name must not be an address (RFC 6066, section 3). An address is compared with those
    // in the certificate.
    ...(isIP(serverName) === 0 && serverName !== "" ? { servername: serverName } : {}),
    ALPNProtocols: ["http/1.1"],
  });
  socket.on("secureConnect", () => {
    const problem = tls?.admitOutgoing(socket) ?? null;
    if (problem === null) {
      settle(socket);
    } else {
      settle(new DialFailure(problem, true, false, "certificate"));
      socket.destroy();
    }
  });
  return socket;
}
