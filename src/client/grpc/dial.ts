/**
 * Opens one socket to an endpoint, plain or TLS, and says in etcd's words why it could not. Called by
 * Connection only.
 */
import { connect as connectPlain, isIP, type Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls, TLSSocket } from "node:tls";
import { dialErrorText, hostLookups } from "../../io/dns/index.ts";
import { askAfterSilence } from "../../io/index.ts";
import {
  type HandshakeError,
  handshakeErrorText,
  signatureProblem,
  verifiedChain,
} from "../../tls/index.ts";
import type { Endpoint } from "../calls/endpoint.ts";
import type { DialListener, TlsOptions } from "../calls/options.ts";

/**
 * Starts to connect. The returned function cancels that. The listener is called exactly once,
 * unless it is cancelled. With `tunnel`, an open connection to a TLS endpoint, only the handshake is
 * performed.
 */
export function dial(
  endpoint: Endpoint,
  tls: TlsOptions | undefined,
  listener: DialListener,
  tunnel?: Socket,
): () => void {
  let done = false;
  const socket = endpoint.tls ? openTls(endpoint, tls ?? {}, tunnel) : openPlain(endpoint);
  let handshaking = tunnel !== undefined;
  const fail = (text: string) => {
    if (done) return;
    done = true;
    socket.destroy();
    listener.onFailure(text);
  };
  if (endpoint.tls) socket.once("connect", () => (handshaking = true));
  socket.once(endpoint.tls ? "secureConnect" : "connect", () => {
    if (done) return;
    const weak = socket instanceof TLSSocket ? signatureProblem(verifiedChain(socket)) : null;
    if (weak !== null) return fail(`authentication handshake failed: ${weak}`);
    done = true;
    socket.off("error", onError);
    socket.off("close", onClose);
    socket.setNoDelay(true);
    askAfterSilence(socket);
    listener.onOpen(socket);
  });
  const onError = (error: NodeJS.ErrnoException) =>
    fail(dialFailureText(endpoint, error, handshaking));
  const onClose = () => fail(dialFailureText(endpoint, CLOSED, handshaking));
  socket.on("error", onError);
  socket.on("close", onClose);
  return () => {
    done = true;
    socket.on("error", () => {});
    socket.destroy();
  };
}

function openPlain(endpoint: Endpoint): Socket {
  if (endpoint.path !== "") return connectPlain({ path: endpoint.path });
  const { host, port } = endpoint;
  return connectPlain({ host, port, lookup: hostLookups.forDial });
}

function openTls(endpoint: Endpoint, tls: TlsOptions, tunnel: Socket | undefined): Socket {
  const options: ConnectionOptions = {
    ALPNProtocols: ["h2"],
    rejectUnauthorized: !tls.skipVerify,
    // Trusts an intermediate certificate by itself, as etcd's client does.
    allowPartialTrustChain: true,
    ...(tls.ca === undefined ? {} : { ca: tls.ca }),
    ...(tls.cert === undefined ? {} : { cert: tls.cert, key: tls.key }),
  };
  const serverName = tls.serverName ?? endpoint.host;
  // A server name that is an address must not be sent (RFC 6066); the certificate is checked against `host`.
  const named = isIP(serverName) || serverName === "" ? {} : { servername: serverName };
  if (endpoint.path !== "") return connectTls({ ...options, ...named, path: endpoint.path });
  const { host, port } = endpoint;
  if (tunnel !== undefined) return connectTls({ ...options, ...named, host, socket: tunnel });
  return connectTls({ ...options, ...named, host, port, lookup: hostLookups.forDial });
}

const CLOSED: HandshakeError = { code: "ECONNRESET", message: "connection closed" };

/** Returns why there is no connection to an endpoint, in Go's words. */
export function dialFailureText(
  endpoint: Endpoint,
  error: HandshakeError,
  handshaking: boolean,
): string {
  const code = error.code ?? "";
  const reason = dialErrorText(endpoint.host, code);
  if (reason?.startsWith("lookup ")) return `Error while dialing: dial tcp: ${reason}`;
  if (handshaking && reason === null) {
    const why = code === "ECONNRESET" ? "EOF" : handshakeErrorText(error);
    return `authentication handshake failed: ${why}`;
  }
  const address = endpoint.path === "" ? `tcp ${endpoint.authority}` : `unix ${endpoint.path}`;
  return `Error while dialing: dial ${address}: ${reason ?? (code || error.message)}`;
}
