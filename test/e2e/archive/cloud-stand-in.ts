// Stand-ins on loopback for the token services of the three clouds, an empty bucket in each, and an HTTP proxy.

import { connect, createServer } from "node:net";
import { makeAuthority } from "../../support/certificates.ts";

function awsCredentials(AccessKeyId) {
  const Expiration = new Date(Date.now() + 3_600_000).toISOString();
  return { AccessKeyId, SecretAccessKey: "secret", Token: "session", Expiration };
}

function stsResponse(action) {
  const { Token: SessionToken, ...rest } = awsCredentials(action);
  const fields = Object.entries({ ...rest, SessionToken }).map(
    ([name, value]) => `<${name}>${value}</${name}>`,
  );
  const result = `<${action}Result><Credentials>${fields.join("")}</Credentials></${action}Result>`;
  return new Response(`<${action}Response>${result}</${action}Response>`);
}

function tokenResponse({ path, form }) {
  const bearer = (token) => ({ access_token: token, token_type: "Bearer", expires_in: 3600 });
  if (form.Action !== undefined) return stsResponse(form.Action);
  switch (path) {
    case "/v1/credentials":
      return Response.json(awsCredentials("container"));
    case "/latest/api/token":
      return new Response("imds-token");
    case "/latest/meta-data/iam/security-credentials/":
      return new Response("etcd");
    case "/latest/meta-data/iam/security-credentials/etcd":
      return Response.json(awsCredentials("instance"));
    case "/computeMetadata/v1/instance/service-accounts/default/token":
      return Response.json(bearer("metadata"), { headers: { "metadata-flavor": "Google" } });
    case "/token":
    case "/tenant/oauth2/v2.0/token":
      return Response.json(bearer("oauth"));
    case "/metadata/identity/oauth2/token/":
    case "/msi/token": {
      const expiry = String(Math.floor(Date.now() / 1000) + 3600);
      return Response.json({ access_token: "managed", token_type: "Bearer", expires_on: expiry });
    }
    default:
      return new Response(null, { status: 404 });
  }
}

function emptyBucketResponse({ path, query, headers }) {
  if (query["list-type"]) return new Response("<ListBucketResult></ListBucketResult>");
  if (query.comp === "list") return new Response("<EnumerationResults></EnumerationResults>");
  if (path.endsWith("/o")) return Response.json({ kind: "storage#objects" });
  const code = headers["x-ms-version"] ? "BlobNotFound" : "NoSuchKey";
  return new Response(`<Error><Code>${code}</Code></Error>`, { status: 404 });
}

export class CloudStandIn {
  storeRequests = [];
  tokenRequests = [];
  /** Responses to the next token requests. */
  tokenFailures = [];
  /** Method and target of each request that the proxy has received. */
  proxied = [];
  directHttpsRequests = 0;
  /** Number of the next connections that are reset. */
  resets = 0;

  static async start() {
    const cloud = new CloudStandIn();
    const authority = await makeAuthority();
    const { cert, key } = await authority.issue("server");
    const fetch = (request) => cloud.#respond(request);
    const fetchDirect = (request) => {
      cloud.directHttpsRequests++;
      return fetch(request);
    };
    const tls = { cert, key };
    const http = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
    const https = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: fetchDirect, tls });
    // Tunnels end at a server of their own. A source port cannot identify them, because the kernel reuses ports.
    const tunneled = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch, tls });
    const proxy = createServer((socket) => cloud.#tunnel(socket, tunneled.port));
    await new Promise((resolve) => proxy.listen(0, "127.0.0.1", resolve));
    const relay = createServer((socket) => cloud.#relay(socket, http.port));
    await new Promise((resolve) => relay.listen(0, "127.0.0.1", resolve));
    return Object.assign(cloud, {
      authority: authority.cert,
      httpUrl: `http://127.0.0.1:${relay.address().port}`,
      httpsUrl: https.url.origin,
      proxyUrl: `http://127.0.0.1:${proxy.address().port}`,
      stop: () =>
        Promise.all([
          http.stop(true),
          https.stop(true),
          tunneled.stop(true),
          proxy.close(),
          relay.close(),
        ]),
    });
  }

  reset() {
    this.storeRequests = [];
    this.tokenRequests = [];
    this.tokenFailures = [];
    this.proxied = [];
    this.directHttpsRequests = 0;
    this.resets = 0;
  }

  async #respond(request) {
    const url = new URL(request.url);
    const seen = {
      path: url.pathname,
      query: Object.fromEntries(url.searchParams),
      headers: Object.fromEntries(request.headers),
      form: Object.fromEntries(new URLSearchParams(await request.text())),
    };
    if (seen.path.includes("/bucket")) {
      this.storeRequests.push(seen);
      return emptyBucketResponse(seen);
    }
    if (seen.path.endsWith("/openid-configuration")) {
      const tenant = `${url.origin}/tenant`;
      return Response.json({
        issuer: `${tenant}/v2.0`,
        authorization_endpoint: `${tenant}/oauth2/v2.0/authorize`,
        token_endpoint: `${tenant}/oauth2/v2.0/token`,
        jwks_uri: `${tenant}/keys`,
      });
    }
    this.tokenRequests.push(seen);
    return this.tokenFailures.shift() ?? tokenResponse(seen);
  }

  #relay(socket, port) {
    socket.on("error", () => {});
    if (this.resets-- > 0) socket.once("data", () => socket.resetAndDestroy());
    else socket.pipe(connect(port, "127.0.0.1").on("error", () => socket.destroy())).pipe(socket);
  }

  /** Connects every tunnel to the HTTPS stand-in, whatever its target is, and rejects other requests. */
  #tunnel(socket, port) {
    socket.on("error", () => {});
    socket.once("data", (head) => {
      const [method, target] = String(head).split(" ");
      this.proxied.push(`${method} ${target}`);
      if (method !== "CONNECT") {
        socket.end("HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
        return;
      }
      const upstream = connect(port, "127.0.0.1", () => {
        socket.write("HTTP/1.1 200 OK\r\n\r\n");
        if (this.resets-- > 0) socket.once("data", () => socket.resetAndDestroy());
        else socket.pipe(upstream).pipe(socket);
      });
      upstream.on("error", () => socket.destroy());
    });
  }
}
