/** Describes in plain words how a member with these settings would start now. */

import { majorityOf } from "../../base/majority.ts";
import { BunDisk } from "../../io/bun/index.ts";
import { hasLog } from "../../member/cluster/index.ts";
import { type Config, isSecureUrl } from "../../member/settings/index.ts";
import { isEtcdLog } from "../../migrate/index.ts";
import { parseInitialCluster } from "../../state/cluster/index.ts";

export function startText(config: Config): string {
  return [
    `start: ${beginning(config)}`,
    `clients: ${listening(config["listen-client-urls"], needsCertificate(config, ""))}`,
    `members: ${listening(config["listen-peer-urls"], needsCertificate(config, "peer-"))}`,
    `data: ${config["data-dir"]}`,
  ].join("\n");
}

function beginning(config: Config): string {
  const { name } = config;
  const directory = config["wal-dir"];
  if (hasLog(directory)) {
    const isEtcd = isEtcdLog(new BunDisk(), directory);
    const who = isEtcd
      ? "takes over an existing etcd data directory"
      : "restarts from its existing data";
    if (config["force-new-cluster"]) {
      return `${name} ${who}, and removes all other members because of --force-new-cluster`;
    }
    return `${name} ${who}; the settings for bootstrapping a new cluster are ignored`;
  }
  const members = [...parseInitialCluster(config["initial-cluster"]).keys()];
  const others = members.filter((member) => member !== name);
  if (config["discovery-token"] !== "") {
    const where = config["discovery-endpoints"].join();
    return `${name} discovers the members of a new cluster at ${where}`;
  }
  if (config["discovery-srv"] !== "") {
    return `${name} discovers the members through the DNS SRV records of ${config["discovery-srv"]}`;
  }
  if (config["initial-cluster-state"] === "existing") {
    return (
      `${name} joins the existing cluster of ${others.join(", ")}; ` +
      'it must have been added with "member add"'
    );
  }
  if (others.length === 0) return `${name} bootstraps a single-member cluster`;
  const majority = majorityOf(members.length);
  return (
    `${name} bootstraps a cluster of ${members.length} members together with ` +
    `${others.join(", ")}; it serves requests once ${majority} members are ` +
    "running"
  );
}

function needsCertificate(config: Config, side: "" | "peer-"): boolean {
  const hasAuthority = config[`${side}trusted-ca-file`] !== "";
  return config[`${side}client-cert-auth`] || hasAuthority;
}

function listening(urls: readonly string[], withCertificates: boolean): string {
  return urls
    .map((url) => {
      if (!isSecureUrl(url)) return `${url} (unencrypted, no client certificate required)`;
      if (withCertificates) return `${url} (client certificate required)`;
      return `${url} (encrypted, no client certificate required)`;
    })
    .join(", ");
}
