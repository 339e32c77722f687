// The shipped Worker, with a stand-in for Cloudflare's library, which passes settings only to a container that starts.
import { expect, mock, test } from "bun:test";

class Container {
  constructor(ctx, env) {
    Object.assign(this, { ctx, env });
  }

  async stop() {
    this.ctx.container.running = false;
  }

  async fetch() {
    const { container } = this.ctx;
    if (!container.running)
      container.starts.push(`${this.entrypoint} ${this.envVars.AWS_SECRET_ACCESS_KEY}`);
    container.running = true;
  }
}

mock.module("@cloudflare/containers", () => ({ Container }));
const { Member } = await import("../../../deploy/cloud/cloudflare/worker.js");

test("a deploy restarts the container once if its command or a secret has changed", async () => {
  const stored = new Map();
  const storage = { get: (key) => stored.get(key), put: (key, value) => stored.set(key, value) };
  const container = { running: false, starts: [] };
  for (const settings of ["small old", "small old", "small new", "large new", "large new"]) {
    const [command, secret] = settings.split(" ");
    const member = new Member(
      { container, storage },
      { COMMAND: [command], AWS_SECRET_ACCESS_KEY: secret },
    );
    await Promise.all([member.fetch(), member.fetch()]);
  }
  expect(container.starts).toEqual(["small old", "small new", "large new"]);
  expect([...stored.values()].join()).not.toContain("new");
});
