/**
 * Checks --initial-cluster against --initial-advertise-peer-urls: both must list the same URLs for
 * this member, either literally or after their hosts are resolved. The text in --initial-cluster
 * determines the member's id. A member with a log skips the checks, because its log has its id.
 */
import { existsSync, readdirSync } from "node:fs";
import { goQuoteList } from "../../base/go-quote-text.ts";
import { BunDisk } from "../../io/bun/index.ts";
import { initialClusterText, parseInitialCluster } from "../../state/cluster/index.ts";
import { takeoverPlaces } from "../../storage/index.ts";
import { ConfigProblem } from "../settings/config-problem.ts";
import type { Config } from "../settings/flag-table.ts";
import { parseFlagUrl } from "../settings/urls.ts";
import { type HostLookup, lookUpOnce, resolveDifferences } from "./resolved-url.ts";

/**
 * Returns this member's URLs as written in --initial-cluster, because the id is computed from that
 * text. A member with a log may be missing there; its advertised URLs are used then.
 */
export function ownInitialUrls(config: Config): readonly string[] {
  const urls = parseInitialCluster(config["initial-cluster"]).get(config.name);
  return urls === undefined ? config["initial-advertise-peer-urls"] : [...urls].sort();
}

export async function initialPeerProblem(
  config: Config,
  lookup: HostLookup = lookUpOnce,
): Promise<ConfigProblem | null> {
  if (hasLog(config["wal-dir"])) return null;
  const byName = parseInitialCluster(config["initial-cluster"]);
  for (const url of [...byName.values()].flat()) {
    const parsed = parseFlagUrl(url);
    if ("failure" in parsed) return start(`error setting up initial cluster: ${parsed.failure}`);
  }
  const { name } = config;
  if (!byName.has(name)) {
    if (config["self-managed"]) return duplicateProblem(byName);
    return start(`couldn't find local name "${name}" in the initial cluster configuration`);
  }
  const isJoining = config["initial-cluster-state"] === "existing" && !config["self-managed"];
  if (isJoining) return duplicateProblem(byName);
  return newClusterProblem(name, byName, config["initial-advertise-peer-urls"], lookup);
}

/**
 * Returns the reason why this member cannot start a new cluster with these URLs, or null. `byName`
 * must include its name.
 */
export async function newClusterProblem(
  name: string,
  byName: ReadonlyMap<string, readonly string[]>,
  advertised: readonly string[],
  lookup: HostLookup = lookUpOnce,
): Promise<ConfigProblem | null> {
  const own = await compare(name, [...byName.get(name)!].sort(), advertised, lookup);
  return own ?? duplicateProblem(byName);
}

function duplicateProblem(byName: ReadonlyMap<string, readonly string[]>): ConfigProblem | null {
  const all = [...byName.values()].flat();
  if (new Set(all).size === all.length) return null;
  return start(`initial cluster ${initialClusterText(byName)} has duplicate url`);
}

async function compare(
  name: string,
  own: readonly string[],
  advertised: readonly string[],
  lookup: HostLookup,
): Promise<ConfigProblem | null> {
  if (own.join() === advertised.join()) return null;
  const { addresses, resolveError } = await resolveDifferences(own, advertised, lookup);
  const resolvedOwn = own.map((url) => addresses.get(url) ?? url).sort();
  const resolvedAdvertised = advertised.map((url) => addresses.get(url) ?? url).sort();
  if (resolvedOwn.join() === resolvedAdvertised.join()) return null;
  const at = resolvedOwn.findIndex((url, i) => url !== resolvedAdvertised[i]);
  const why =
    own.length === advertised.length
      ? (resolveError ?? `resolved urls: "${resolvedAdvertised[at]}" != "${resolvedOwn[at]}"`)
      : `len(${goQuoteList(advertised)}) != len(${goQuoteList(own)})`;
  const missing = own.filter((url) => !advertised.includes(url));
  if (missing.length > 0) {
    return start(
      `--initial-cluster has ${missing.map((url) => `${name}=${url}`).join()} but missing from ` +
        `--initial-advertise-peer-urls=${advertised.join()} (${why})`,
    );
  }
  const given = advertised.map((url) => `${name}=${url}`).join();
  const extra = advertised.filter((url) => !own.includes(url)).join();
  if (extra === "") {
    return start(
      `failed to resolve ${advertised.join()} to match --initial-cluster=${given} (${why})`,
    );
  }
  return start(
    `--initial-advertise-peer-urls has ${extra} but missing from --initial-cluster=${given}`,
  );
}

export function hasLog(directory: string): boolean {
  // An interrupted takeover of etcd's data may have left the log in the staging directory.
  const places = [directory, takeoverPlaces(new BunDisk(), "", directory).staging];
  return places.some((path) => {
    return existsSync(path) && readdirSync(path).some((name) => name.endsWith(".wal"));
  });
}

function start(message: string): ConfigProblem {
  return new ConfigProblem("start", message);
}
