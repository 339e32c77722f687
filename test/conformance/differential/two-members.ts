// A cluster of etcd or of cairn that starts with one member and grows to two, driven through the JSON gateway.

import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { WAIT_MS } from "../../support/limits.ts";
import {
  freePort,
  type Member,
  type MemberKind,
  spawnMember,
} from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";

/** etcd may drop a membership change that closely follows another without a response, so a retry needs time. */
const ATTEMPT_MS = WAIT_MS / 4;

export class TwoMembers {
  readonly kind: MemberKind;
  first: Member;
  second: Member;
  readonly #flags: readonly string[];
  readonly #flagsByDirectory = new Map<string, string[]>();

  constructor(kind: MemberKind, flags: readonly string[] = []) {
    this.kind = kind;
    this.#flags = flags;
  }

  async startFirst(moreFlags = (_ports) => []): Promise<void> {
    const ports = await freePorts();
    this.first = this.#spawn(ports, moreFlags(ports));
    await this.leader();
  }

  /** Adds a learner, starts it and promotes it. Returns its ID. */
  async addSecond(): Promise<string> {
    const ports = await freePorts();
    const [firstUrl, url] = [this.first.ports, ports].map(({ peer }) => `http://127.0.0.1:${peer}`);
    const request = { peerURLs: [url], isLearner: true };
    const { ID } = (await this.call(this.first, "cluster/member/add", request)).member;
    this.second = this.#spawn(ports, [
      "--name=m2",
      `--initial-cluster=m1=${firstUrl},m2=${url}`,
      "--initial-cluster-state=existing",
    ]);
    await until(() => this.second.log().includes("ready to serve client requests"));
    await this.call(
      this.first,
      "cluster/member/promote",
      { ID },
      'can only promote a learner member"',
    );
    return ID;
  }

  /** Waits for a leader that can serve a read, and returns it. */
  async leader(): Promise<Member> {
    let leader: Member | undefined;
    await until(async () => {
      for (const member of [this.first, this.second].filter(Boolean)) {
        await this.call(member, "kv/range", { key: btoa("k") });
        const status = await this.call(member, "maintenance/status", {});
        if (status.leader === status.header.member_id) leader = member;
      }
      return leader !== undefined;
    });
    return leader;
  }

  async restart(member: Member): Promise<void> {
    await member.stop();
    const { directory, ports } = member;
    const next = this.#spawn(ports, this.#flagsByDirectory.get(directory), directory);
    this[member === this.first ? "first" : "second"] = next;
    await this.leader();
  }

  /** Sends a request once. Returns the text of the response or of the error. */
  async post({ url }: Member, path: string, request: object): Promise<string> {
    const options = { method: "POST", body: JSON.stringify(request), keepalive: false };
    try {
      const signal = AbortSignal.timeout(ATTEMPT_MS);
      return await (await fetch(`${url}/v3/${path}`, { ...options, signal })).text();
    } catch (error) {
      return String(error);
    }
  }

  /** Retries a request until it succeeds, or fails with `doneError` because an earlier attempt took effect. */
  async call(member: Member, path: string, request: object, doneError?: string) {
    let text = "";
    await until(async () => {
      text = await this.post(member, path, request);
      return /^\{("header"|\})/.test(text) || (doneError !== undefined && text.includes(doneError));
    }).catch(() => {
      throw new Error(`${this.kind}: ${path}: ${text}`);
    });
    return JSON.parse(text);
  }

  async remove(): Promise<void> {
    await Promise.all([this.first?.remove(), this.second?.remove()]);
  }

  #spawn(ports, flags, directory = mkdtempSync(join(tmpdir(), `cairn-test-${this.kind}-`))) {
    this.#flagsByDirectory.set(directory, flags);
    return spawnMember({ kind: this.kind, flags: [...this.#flags, ...flags] }, directory, ports);
  }
}

async function freePorts() {
  return { client: await freePort(), peer: await freePort() };
}
