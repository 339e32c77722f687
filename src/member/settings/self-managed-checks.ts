/** Checks the settings of a self-managed member. */
import { parsePeerUrls } from "../../state/cluster/index.ts";
import { ConfigProblem } from "./config-problem.ts";
import { type Config, FLAGS } from "./flag-table.ts";
import type { GivenFlags } from "./given-flags.ts";

/** Prefix of an item of --peer-discovery that names DNS SRV records. */
export const SRV_PREFIX = "srv:";

export function selfManagedProblem(config: Config, given: GivenFlags): ConfigProblem | null {
  const message = config["self-managed"] ? managedProblem(config, given) : unmanagedProblem(config);
  return message === null ? null : new ConfigProblem("verify", message);
}

function unmanagedProblem(config: Config): string | null {
  if (config["peer-discovery"].length > 0) return "--peer-discovery requires --self-managed";
  if (config["join-secret"] || config["join-secret-file"])
    return "a join secret requires --self-managed";
  if (config["ignore-cluster"].length > 0) return "--ignore-cluster requires --self-managed";
  if (config["forbid-bootstrap"]) return "--forbid-bootstrap requires --self-managed";
  return config["wake-after-crash"] ? "--wake-after-crash requires --self-managed" : null;
}

function managedProblem(config: Config, given: GivenFlags): string | null {
  // The default would let every empty member found a cluster of its own.
  if (!given.values.get("initial-cluster")) {
    return "--self-managed requires --initial-cluster to list the founding members";
  }
  const token = config["initial-cluster-token"];
  if (token === "" || token === FLAGS.get("initial-cluster-token")!.fallback) {
    return "--self-managed requires an --initial-cluster-token that is unique to this cluster";
  }
  if (config["join-secret"] && config["join-secret-file"])
    return "ETCD_JOIN_SECRET and --join-secret-file are mutually exclusive";
  if (!config["ignore-cluster"].every((id) => /^[1-9a-f][0-9a-f]{0,15}$/.test(id)))
    return "--ignore-cluster takes hexadecimal cluster IDs, as cairn ctl doctor prints them";
  if (config["force-new-cluster"]) {
    return (
      "--force-new-cluster cannot be used with --self-managed, because it would " +
      "apply at every start; run cairn util recover-quorum instead"
    );
  }
  if (config["wal-dir"] !== `${config["data-dir"]}/member/wal`) {
    return (
      "--self-managed does not support --wal-dir, because the member must " +
      "be able to move all of its files aside atomically"
    );
  }
  if (config["archive-sync"]) {
    return (
      "--archive-sync cannot be used with --self-managed; --archive-sync is for a single-member " +
      "cluster, which restores itself from the archive even without --self-managed"
    );
  }
  if (config["wake-after-crash"] && config.archive === "")
    return "--wake-after-crash requires --archive";
  const invalid = config["peer-discovery"].find((item) =>
    item.startsWith(SRV_PREFIX) ? item === SRV_PREFIX : parsePeerUrls([item]) === null,
  );
  if (invalid === undefined) return null;
  return `--peer-discovery: "${invalid}" is neither a peer URL nor ${SRV_PREFIX}DNS-NAME`;
}
