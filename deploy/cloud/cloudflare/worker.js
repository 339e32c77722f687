// Passes every request to the container of the only member, which starts on demand.
import { Container } from "@cloudflare/containers";

/** Time after which a member that has not shut down is killed. It matches --shutdown-grace-period. */
const SHUTDOWN_TIMEOUT_MS = 30_000;

export class Member extends Container {
  defaultPort = 2379;
  sleepAfter = "10m";
  pingEndpoint = "localhost/livez";
  entrypoint = this.env.COMMAND;
  envVars = {
    AWS_REGION: "auto",
    AWS_ACCESS_KEY_ID: this.env.AWS_ACCESS_KEY_ID,
    AWS_SECRET_ACCESS_KEY: this.env.AWS_SECRET_ACCESS_KEY,
    ARCHIVE_KEY: this.env.ARCHIVE_KEY ?? "",
  };
  #settingsCheck = null;

  async fetch(request) {
    this.#settingsCheck ??= this.#stopIfOutdated().catch((error) => {
      this.#settingsCheck = null;
      throw error;
    });
    await this.#settingsCheck;
    return super.fetch(request);
  }

  /** A deploy replaces this object, but a running container keeps the command and the secrets that it started with. */
  async #stopIfOutdated() {
    const { container, storage } = this.ctx;
    const settings = new TextEncoder().encode(JSON.stringify([this.entrypoint, this.envVars]));
    const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", settings)).join();
    if ((await storage.get("settings-digest")) === digest) return;
    await this.stop();
    const deadlineMs = Date.now() + SHUTDOWN_TIMEOUT_MS;
    while (container.running && Date.now() < deadlineMs) {
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    if (container.running) await this.destroy();
    await storage.put("settings-digest", digest);
  }
}

export default {
  // Each name has its own container, so a second name would start a second instance on the same archive.
  fetch: (request, env) => env.MEMBER.getByName("cairn").fetch(request),
};
