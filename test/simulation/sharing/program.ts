/** A program that has opened a bucket, with or without the option `shared`, and its calls. */
import * as api from "../../../src/api/index.ts";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { NewerFormat } from "../../../src/base/newer-format.ts";
import { StartProblem } from "../../../src/storage/index.ts";
import { CLIENT_CONTEXT, ClientCall } from "../clients/client-call.ts";
import { initialClusterOf } from "../members/sim-cluster.ts";
import { SupervisedMember } from "../members/supervised-member.ts";
import { keepAlive } from "../oracles/lease-oracle.ts";
import { SimNetwork } from "../world/sim-network.ts";

const ALL_KEYS = { key: utf8("\0"), range_end: utf8("\0") };

const codecs = { ...api };
const onWire = (type, message) =>
  codecs[`decode${type}`](api.encoded(codecs[`encode${type}`], api.plainMessage(message)));

class ProgramMember extends SupervisedMember {
  ended = Promise.withResolvers();
  ready = Promise.withResolvers();
  reason = "";

  constructor(stage, name, settings, predecessor) {
    super(stage, name, null, predecessor);
    this.settings = settings;
  }

  surroundings() {
    const { bucket, isShared, flags, options, isRestart, joined } = this.settings;
    return {
      flags: {
        name: "embedded",
        "initial-cluster": initialClusterOf(["embedded"]),
        "in-memory": true,
        "archive-sync": true,
        ...flags,
      },
      host: { embedding: isShared ? "joined" : "opened", isRestart, joined },
      options,
      bucket,
      network: new SimNetwork(this.stage.world),
      objectsPerMerge: 12,
      remoteCluster: () => undefined,
    };
  }

  createSuccessor() {
    return new ProgramMember(this.stage, this.name, this.settings, this);
  }

  opened() {
    // A simulated program has no connection that a new download would have to wait for.
    this.running.listeners.client[0].idleMs = 1;
  }

  served() {
    this.ready.resolve();
  }

  failed(error) {
    if (error instanceof StartProblem || error instanceof NewerFormat)
      this.exit("refused", error.message);
    else this.crash(error);
  }

  closed(ending, reason) {
    this.reason = reason || ending;
    this.ended.resolve();
  }
}

export class Program {
  #first;
  #stoppedAtMs = null;

  constructor(stage, bucket, name, settings = {}) {
    this.stage = stage;
    this.name = name;
    this.isShared = settings.isShared ?? true;
    this.#first = new ProgramMember(stage, name, {
      joined: { store: "" },
      ...settings,
      bucket,
      isShared: this.isShared,
    });
    this.process = this.#first.process;
  }

  get isUp() {
    return this.#first.latest.isUp;
  }

  kill() {
    this.#first.latest.kill();
  }

  close() {
    this.#first.latest.terminate();
    return this.#first.latest.ended.promise;
  }

  /** `stopped` names the clocks that stand still meanwhile: "none", "monotonic" or "both". */
  freeze(stopped = "none") {
    this.stage.announce("freeze", `${this.name}, stopped clocks: ${stopped}`);
    this.process.pause();
    if (stopped !== "none") this.process.drift(1e-9);
    this.#stoppedAtMs = stopped === "both" ? this.stage.nowMs : null;
  }

  thaw() {
    if (!this.isUp) return;
    this.stage.world.note(`${this.name} thaws`);
    if (this.#stoppedAtMs !== null) this.process.jumpWall(this.#stoppedAtMs - this.stage.nowMs);
    this.process.drift(1);
    this.process.resume();
  }

  /** Resolves with the response, or with the message of an error in `error`. */
  call(service, type, request = {}, { timeoutMs = Infinity, idempotencyKey, arrivesAtOnce } = {}) {
    const method = type
      .replace("AuthUser", "User")
      .replace("Compaction", "Compact")
      .replace(/^./, (first) => first.toLowerCase());
    return this.#exchange((member, respond) => {
      const context = {
        ...CLIENT_CONTEXT,
        idempotencyKey,
        deadlineMs: this.process.monotonicMs() + timeoutMs,
      };
      const done = (response, error) =>
        respond(error ? { error: error.message } : onWire(`${type}Response`, response));
      member.api[service][method](onWire(`${type}Request`, request), new ClientCall(done, context));
    }, arrivesAtOnce);
  }

  async put(key, fields = {}, options = {}) {
    const expiring = fields.ttl_ms ? { lease: 1n, ignore_lease: true } : {};
    const request = { key: utf8(key), ...expiring, ...fields };
    // The client sends a write again only after this error.
    for (;;) {
      const response = await this.call("kv", "Put", request, options);
      if (response.error !== api.errNoLeader.message) return response;
      this.stage.count("refused put sent again");
      await this.stage.sleep(500);
    }
  }

  /** Reads all keys, and retries as a client does if the member has downloaded the store again. */
  async scan() {
    const member = this.#first.latest;
    const { error, header, kvs } = await this.call("kv", "Range", { ...ALL_KEYS, keys_only: true });
    if (error === undefined) {
      return { revision: header.revision, keys: new Map(kvs.map((kv) => [utf8Text(kv.key), kv])) };
    }
    await this.stage.sleep(500);
    return member === this.#first.latest ? { error } : this.scan();
  }

  defragment() {
    return this.call("maintenance", "Defragment");
  }

  renew(id) {
    return this.#exchange((member, respond) =>
      keepAlive(member.api, id, (TTL) => respond({ TTL })),
    );
  }

  /** Passes each event to `onEvent`, and resolves when the watch has ended. */
  watch(start_revision, onEvent) {
    return this.#exchange((member, respond) => {
      const unread = [onWire("WatchRequest", { create_request: { ...ALL_KEYS, start_revision } })];
      const requests = {
        onMessage: (listener) => this.process.soon(() => unread.splice(0).forEach(listener)),
        onEnd() {},
        pause() {},
        resume() {},
      };
      const deliver = ({ events }) => {
        for (const event of events) onEvent(event);
        return true;
      };
      member.api.watch.watch(requests, {
        context: CLIENT_CONTEXT,
        aborted: false,
        queuedBytes: 0,
        send: (response) => deliver(onWire("WatchResponse", response)),
        sendEncoded: (bytes) => deliver(api.decodeWatchResponse(bytes)),
        end: () => respond({}),
        fail: ({ message }) => respond({ error: message }),
        onDrain() {},
        onAbort() {},
      });
    });
  }

  #exchange(handle, arrivesAtOnce = false) {
    const current = this.#first.latest;
    return new Promise((respond) => {
      void current.ended.promise.then(() => respond({ error: current.reason }));
      if (arrivesAtOnce) return handle(current.member, respond);
      void current.ready.promise.then(() =>
        this.process.input(0.5, () => {
          if (current.isServing) handle(current.member, respond);
        }),
      );
    });
  }
}
