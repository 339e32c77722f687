// A bucket in memory with the part of S3's API that an archive uses, and with the defects of some real stores.

const failure = (status, code) => new Response(`<Error><Code>${code}</Code></Error>`, { status });
const etagOf = ({ body }) => `"${Bun.hash(body).toString(16)}"`;

export class S3StandIn {
  objects = new Map();
  /** "ignoring" overwrites objects, "racy" accepts all overlapping writes, and "ceph" reveals a versioned bucket. */
  defect = "none";
  /** Is awaited before each request, with its method or "LIST". A response that it returns replaces the bucket's. */
  onRequest = () => {};
  /** Time by which the clock of the bucket is ahead. */
  aheadMs = 0;
  /** Matches the URLs whose responses announce that a lifecycle rule will delete the object. */
  expiring = /^$/;
  #races = new Map();
  #server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    fetch: async (request) => {
      const kind = request.url.includes("list-type=") ? "LIST" : request.method;
      const response = (await this.onRequest(kind, request)) ?? (await this.#respond(request));
      response.headers.set("date", new Date(Date.now() + this.aheadMs).toUTCString());
      if (response.ok && this.expiring.test(request.url))
        response.headers.set(
          "x-amz-expiration",
          'expiry-date="Fri, 01 Jan 2100 00:00:00 GMT", rule-id="tidy"',
        );
      return response;
    },
  });
  environment = {
    HOME: "/nonexistent",
    AWS_ACCESS_KEY_ID: "test",
    AWS_SECRET_ACCESS_KEY: "test",
    AWS_ENDPOINT_URL: this.#server.url.origin,
  };

  async [Symbol.asyncDispose]() {
    await this.#server.stop(true);
  }

  names(part) {
    return [...this.objects.keys()].filter((name) => name.includes(part)).sort();
  }

  async #respond(request) {
    const { pathname, searchParams } = new URL(request.url);
    const name = decodeURIComponent(pathname).split("/").slice(2).join("/");
    if (request.method === "PUT")
      return this.#write(
        name,
        await request.bytes().catch(() => null),
        request.headers.get("if-match"),
      );
    if (request.method === "DELETE") {
      this.objects.delete(name);
      return new Response(null, { status: 204 });
    }
    if (name === "") return this.#list(searchParams.get("prefix") ?? "");
    const object = this.objects.get(name);
    if (object === undefined) return failure(404, "NoSuchKey");
    const headers = { etag: etagOf(object) };
    const last = /^bytes=0-(\d+)$/.exec(request.headers.get("range"))?.[1];
    if (last) return new Response(object.body.slice(0, Number(last) + 1), { status: 206, headers });
    return request.headers.get("if-none-match") === headers.etag
      ? new Response(null, { status: 304, headers })
      : new Response(object.body, { headers });
  }

  /** `expected` is the ETag of the object to replace, or null to create one. */
  async #write(name, body, expected) {
    if (body === null) return failure(400, "IncompleteBody");
    const current = this.objects.has(name) ? etagOf(this.objects.get(name)) : null;
    if (current === null && expected !== null) return failure(404, "NoSuchKey");
    if (current !== expected && this.defect !== "ignoring")
      return failure(412, "PreconditionFailed");
    if (this.defect === "racy" && name.includes("/clock/") && body.length > 0) {
      // The first write of a test waits for the second, so that they overlap on a machine of any speed.
      if (this.#races.has(name)) this.#races.get(name)();
      else await new Promise((resolve) => this.#races.set(name, resolve));
    }
    this.objects.set(name, { body, time: new Date(Date.now() + this.aheadMs).toISOString() });
    const headers = {
      etag: etagOf({ body }),
      "x-amz-request-id": "tx00000abc-006b3695c6-100c-default",
    };
    if (this.defect === "ceph") headers["x-amz-version-id"] = "v1";
    return new Response(null, { headers });
  }

  #list(prefix) {
    const items = [...this.objects]
      .filter(([name]) => name.startsWith(prefix))
      .map(
        ([name, { body, time }]) =>
          `<Key>${name}</Key><Size>${body.length}</Size><LastModified>${time}</LastModified>`,
      )
      .map((item) => `<Contents>${item}</Contents>`);
    return new Response(`<ListBucketResult>${items.join("")}</ListBucketResult>`);
  }
}
