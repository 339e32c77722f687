/**
 * Connects through the proxy in HTTPS_PROXY by the rules of etcdctl, which are those of grpc-go: the
 * variable applies to endpoints with and without TLS, and HTTP_PROXY is not used.
 */
import { BlockList, isIP, type Socket } from "node:net";
import { unescape as percentDecode } from "node:querystring";
import { type Dial, dial, type Endpoint, parseEndpoint } from "../../client/index.ts";
import type { Environment } from "../output/index.ts";

const NEVER_PROXIED = ["127.0.0.0/8", "::1"];
/** grpc-go uses this port for a proxy without one, whatever its scheme. */
const DEFAULT_PORT = "443";
const RESPONSE_BYTES_MAX = 64 * 1024;

export interface Proxy {
  /** Host and port. */
  readonly address: string;
  /** URL of the proxy, with its credentials. */
  readonly href: string;
}

/** Returns the proxy for an endpoint, or null for a direct connection. */
export function proxyFor(endpoint: Endpoint, environment: Environment): Proxy | null {
  const text = environment.HTTPS_PROXY || environment.https_proxy;
  if (!text || endpoint.path !== "" || endpoint.host === "localhost") return null;
  const exceptions = (environment.NO_PROXY || environment.no_proxy || "").split(",");
  const isExcepted = (rule: string): boolean => matches(rule.trim().toLowerCase(), endpoint);
  if ([...NEVER_PROXIED, ...exceptions].some(isExcepted)) return null;
  // The URL parser drops the default ports of schemes that it knows. Other protocols, such as SOCKS,
  // do not parse here.
  const url = URL.parse(`proxy://${text.replace(/^https?:\/\//i, "")}`);
  if (url === null || url.hostname === "" || url.pathname.startsWith("//")) return null;
  url.port ||= DEFAULT_PORT;
  return { address: url.host, href: url.href.replace(/^proxy/, "http") };
}

/** Returns true if an item of NO_PROXY covers the endpoint. */
function matches(rule: string, { host, port }: Endpoint): boolean {
  if (rule === "*") return true;
  const [, name = rule, rulePort] = /^\[?(.+?)\]?:(\d+)$/.exec(rule) ?? [];
  const isAddress = isIP(rule.split("/")[0]!) !== 0;
  if (!isAddress && rulePort !== undefined && Number(rulePort) !== port) return false;
  if (isIP(host) !== 0) return isInNetwork(host, isAddress ? rule : name);
  // "example.com" covers the domain and its subdomains; ".example.com" only the subdomains.
  const domain = name.replace(/^\*\./, ".");
  const lowerHost = host.toLowerCase();
  if (domain.startsWith(".")) return lowerHost.endsWith(domain);
  return domain !== "" && `.${lowerHost}`.endsWith(`.${domain}`);
}

/** `network` is an address, with or without a prefix length. */
function isInNetwork(address: string, network: string): boolean {
  const [, base = "", length] = /^([^/]*)(?:\/(\d+))?$/.exec(network) ?? [];
  const familyOf = (text: string) => (isIP(text) === 4 ? "ipv4" : "ipv6");
  const bits = isIP(base) === 4 ? 32 : 128;
  if (isIP(base) === 0 || Number(length) > bits) return false;
  const list = new BlockList();
  list.addSubnet(base, Number(length ?? bits), familyOf(base));
  return list.check(address, familyOf(address));
}

export function dialWithProxy(environment: Environment): Dial {
  return (endpoint, tls, listener) => {
    const proxy = proxyFor(endpoint, environment);
    if (proxy === null) return dial(endpoint, tls, listener);
    const parsed = parseEndpoint(proxy.address, false);
    if ("failure" in parsed) throw new Error(parsed.failure);
    let cancel = dial(parsed.endpoint, undefined, {
      onFailure: (text) => listener.onFailure(text.replace(": ", ": proxy of HTTPS_PROXY: ")),
      onOpen(socket) {
        cancel = requestTunnel(socket, proxy, endpoint, (failure) => {
          if (failure !== null) return listener.onFailure(`Error while dialing: ${failure}`);
          if (!endpoint.tls) return listener.onOpen(socket);
          try {
            cancel = dial(endpoint, tls, listener, socket);
          } catch (error) {
            socket.destroy();
            listener.onFailure(`authentication handshake failed: ${(error as Error).message}`);
          }
        });
      },
    });
    return () => cancel();
  };
}

/** Sends CONNECT and calls `done` with the error, or with null. Returns a function that cancels it. */
function requestTunnel(
  socket: Socket,
  proxy: Proxy,
  { authority }: Endpoint,
  done: (failure: string | null) => void,
): () => void {
  let received = "";
  const detach = (): Socket => socket.off("data", onData).off("close", onClose);
  const cancel = (): void => void detach().destroy();
  const fail = (reason: string): void => {
    cancel();
    done(`failed to do connect handshake with the proxy ${proxy.address}: ${reason}`);
  };
  const onClose = (): void => fail("connection closed");
  const onData = (chunk: Buffer) => {
    received += chunk.toString("latin1");
    const end = /\r?\n\r?\n/.exec(received);
    if (end === null) {
      if (received.length > RESPONSE_BYTES_MAX) fail("response is too large");
      return;
    }
    const status = /^HTTP\/1\.\d (\d{3}[ -~]*)/.exec(received)?.[1] ?? "malformed HTTP response";
    if (!status.startsWith("200")) return fail(status);
    detach();
    done(null);
    // A server without TLS can send its settings first, and they can arrive with the response.
    const rest = received.slice(end.index + end[0].length);
    if (rest !== "") socket.unshift(Buffer.from(rest, "latin1"));
  };
  // An error is followed by the close event.
  socket
    .on("data", onData)
    .on("close", onClose)
    .on("error", () => {});
  const { username, password } = new URL(proxy.href);
  const login = Buffer.from(percentDecode(`${username}:${password}`)).toString("base64");
  const credentials = username === "" ? "" : `Proxy-Authorization: Basic ${login}\r\n`;
  socket.write(`CONNECT ${authority} HTTP/1.1\r\nHost: ${authority}\r\n${credentials}\r\n`);
  return cancel;
}
