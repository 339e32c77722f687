/** Sets the cluster's version while this member leads. */
import { encodeMembershipClusterVersionSetRequest } from "../../api/index.ts";
import { CLUSTER_VERSION, ETCD_VERSION } from "../../base/version.ts";
import type { LogFields, Logger } from "../../io/index.ts";
import type { Membership } from "../../state/cluster/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import type { Proposer } from "../requests/proposer.ts";

/** Returns the target of a running downgrade, or this program's cluster version. */
function wantedVersion(membership: Membership): string {
  return membership.downgradeTarget() || CLUSTER_VERSION;
}

/**
 * Proposes the cluster's version if it is not the wanted one. Returns false if the proposal was
 * refused.
 */
export function setClusterVersion(
  membership: Membership,
  proposer: Proposer,
  logger: Logger,
): boolean {
  const version = wantedVersion(membership);
  if (membership.clusterVersion() === version) return true;
  const proposed = proposer.proposeAsLeader(
    CommandKind.clusterVersionSet,
    encodeMembershipClusterVersionSetRequest,
    { ver: version },
  );
  if (proposed) sayProposed(logger, membership.clusterVersion(), version);
  return proposed;
}

function sayProposed(logger: Logger, before: string, version: string): void {
  if (before === "") {
    const fields = { "cluster-version": shortVersion(version) };
    logger.info("setting up initial cluster version using v3 API", fields);
    return;
  }
  const fields = { from: shortVersion(before), to: shortVersion(version) };
  logger.info("updating cluster version using v3 API", fields);
}

/** Since etcd 3.6 the database file names its storage version. */
const FIRST_STORED_MINOR = 6;

/**
 * Follows changes of the cluster's version: stores it as the storage version of the database file,
 * and writes etcd's log lines, which scripts wait for.
 */
export class VersionLog {
  readonly #membership: Membership;
  readonly #logger: Logger;
  readonly #ids: LogFields;
  #known: string;

  constructor(membership: Membership, logger: Logger, ids: LogFields) {
    this.#ids = ids;
    this.#membership = membership;
    this.#logger = logger;
    this.#known = membership.clusterVersion();
    if (this.#known !== "") this.#sayCapabilities();
  }

  /** Called after entries were applied. */
  onApplied(): void {
    const version = this.#membership.clusterVersion();
    if (version !== this.#membership.storageVersion.get()) this.#store(version);
    if (version === this.#known) return;
    const before = this.#known;
    this.#known = version;
    const fields = { ...this.#ids, "cluster-version": shortVersion(version) };
    if (before === "") this.#logger.info("set initial cluster version", fields);
    else {
      const change = { from: shortVersion(before), to: shortVersion(version) };
      this.#logger.info("updated cluster version", { ...fields, ...change });
    }
    this.#sayCapabilities();
  }

  #store(version: string): void {
    const { storageVersion } = this.#membership;
    if (version === "" || Number(version.split(".")[1]) < FIRST_STORED_MINOR) return;
    const before = storageVersion.get();
    if (before !== "") {
      const fields = { "cluster-version": version, "storage-version": before };
      this.#logger.info("cluster version differs from storage version.", fields);
    }
    storageVersion.set(version);
    this.#logger.info("updated storage version", { "new-storage-version": version });
    const target = this.#membership.downgradeTarget();
    if (target === "") return;
    const fields = { "target-version": target, "server-version": ETCD_VERSION };
    this.#logger.info("The server is ready to downgrade", fields);
  }

  #sayCapabilities(): void {
    const fields = { "cluster-version": shortVersion(this.#known) };
    this.#logger.info("enabled capabilities for version", fields);
  }
}

function shortVersion(version: string): string {
  return version.split(".").slice(0, 2).join(".");
}
