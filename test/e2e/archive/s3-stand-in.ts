// A bucket in memory with the part of S3's API that an archive uses, and with the defects of some real stores.

const failure = (status, code) => new Response(`<Error><Code>${code}</Code></Error>`, { status });

export class S3StandIn {
  objects = new Map();
  /** "ignoring" overwrites objects, "racy" accepts all overlapping writes, and "ceph" reveals a versioned bucket. */
  defect = "none";
  #races = new Map();
  #server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    fetch: (request) => this.#respond(request),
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
      return this.#create(name, await request.bytes().catch(() => null));
    if (request.method === "DELETE") {
      this.objects.delete(name);
      return new Response(null, { status: 204 });
    }
    if (name === "") return this.#list(searchParams.get("prefix") ?? "");
    return this.objects.has(name)
      ? new Response(this.objects.get(name).body)
      : failure(404, "NoSuchKey");
  }

  async #create(name, body) {
    if (body === null) return failure(400, "IncompleteBody");
    if (this.objects.has(name) && this.defect !== "ignoring")
      return failure(412, "PreconditionFailed");
    if (this.defect === "racy" && name.includes("/clock/") && body.length > 0) {
      // The first write of a test waits for the second, so that they overlap on a machine of any speed.
      if (this.#races.has(name)) this.#races.get(name)();
      else await new Promise((resolve) => this.#races.set(name, resolve));
    }
    this.objects.set(name, { body, time: new Date().toISOString() });
    const headers = { "x-amz-request-id": "tx00000abc-006b3695c6-100c-default" };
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
