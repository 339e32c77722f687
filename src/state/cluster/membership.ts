/**
 * Keeps the members of the cluster and its version. They are replicated, stored like in etcd in the
 * buckets `members`, `members_removed` and `cluster`, and copied in memory. Only the state machine
 * changes them.
 */
import * as z from "zod/mini";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { hexId } from "../../base/hex-id.ts";
import type { Database } from "../../database/index.ts";
import { ClusterSettings } from "./cluster-settings.ts";
import { decodeMember, encodeMember, type Member } from "./member.ts";
import { MemberTable } from "./member-table.ts";
import { NeededRelease } from "./needed-release.ts";
import { PrefixQuotas } from "./prefix-quotas.ts";
import { RestoreHistory } from "./restore-history.ts";
import { StorageVersion } from "./storage-version.ts";

const CLUSTER_VERSION_KEY = utf8("clusterVersion");
const DOWNGRADE_KEY = utf8("downgrade");
const REMOVED = utf8("removed");

const DOWNGRADE = z.object({
  enabled: z.optional(z.boolean()),
  "target-version": z.optional(z.string()),
});

export class Membership extends MemberTable {
  readonly settings: ClusterSettings;
  readonly prefixQuotas: PrefixQuotas;
  readonly neededRelease: NeededRelease;
  readonly restores: RestoreHistory;
  readonly storageVersion: StorageVersion;
  readonly #database: Database;
  #clusterVersion = "";
  #downgradeTarget = "";

  constructor(database: Database) {
    super();
    this.#database = database;
    this.settings = new ClusterSettings(database);
    this.prefixQuotas = new PrefixQuotas(database);
    this.neededRelease = new NeededRelease(database);
    this.restores = new RestoreHistory(database);
    this.storageVersion = new StorageVersion(database);
    this.reload();
  }

  reload(): void {
    this.settings.reload();
    this.prefixQuotas.reload();
    this.neededRelease.reload();
    this.restores.reload();
    this.storageVersion.reload();
    const members: Member[] = [];
    const removedIds: bigint[] = [];
    this.#database.forEach("members", (_key, value) => {
      const member = decodeMember(utf8Text(value));
      if (member !== undefined) members.push(member);
    });
    this.#database.forEach("members_removed", (key) => {
      removedIds.push(BigInt(`0x${utf8Text(key)}`));
    });
    this.replace(members, removedIds);
    const version = this.#database.get("cluster", CLUSTER_VERSION_KEY);
    this.#clusterVersion = version === undefined ? "" : utf8Text(version);
    this.#downgradeTarget = targetOf(this.#database.get("cluster", DOWNGRADE_KEY));
  }

  /** Returns the version of the cluster, such as 3.7.0, or "" until there is one. */
  clusterVersion(): string {
    return this.#clusterVersion;
  }

  /** Returns the version to which an operator is downgrading the cluster, such as 3.6.0, or "". */
  downgradeTarget(): string {
    return this.#downgradeTarget;
  }

  override add(member: Member): void {
    super.add(member);
    this.#database.put("members", utf8(hexId(member.id)), utf8(encodeMember(member)));
  }

  override remove(id: bigint): void {
    super.remove(id);
    this.#database.delete("members", utf8(hexId(id)));
    this.#database.put("members_removed", utf8(hexId(id)), REMOVED);
  }

  /** Replaces all stored members by corrected ones. */
  correct(members: readonly Member[], removedIds: readonly bigint[]): void {
    for (const { id } of this.members()) this.#database.delete("members", utf8(hexId(id)));
    for (const id of this.removedIds()) this.#database.delete("members_removed", utf8(hexId(id)));
    this.replace([], []);
    for (const id of removedIds) this.remove(id);
    for (const member of members) this.add(member);
  }

  setClusterVersion(version: string): void {
    this.#clusterVersion = version;
    this.#database.put("cluster", CLUSTER_VERSION_KEY, utf8(version));
  }

  setDowngradeTarget(version: string): void {
    this.#downgradeTarget = version;
    const record = { "target-version": version, enabled: version !== "" };
    this.#database.put("cluster", DOWNGRADE_KEY, utf8(JSON.stringify(record)));
  }
}

/** Decodes etcd's form of the downgrade. */
function targetOf(value: Uint8Array | undefined): string {
  const record = DOWNGRADE.parse(JSON.parse(utf8Text(value ?? utf8("{}"))));
  return record.enabled === true ? (record["target-version"] ?? "") : "";
}
