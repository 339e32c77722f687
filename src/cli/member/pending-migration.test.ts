import { expect, test } from "bun:test";
import { settingsError } from "./pending-migration.ts";

test.each([
  ["", { name: "a" }, null],
  ["/usr/bin/etcd\nETCD_NAME=a\n", { name: "a", archive: "file:///a" }, null],
  ["/usr/bin/etcd\nETCD_DATA_DIR=/a\n", { "data-dir": "/b" }, "--data-dir=/a"],
  ["/usr/bin/etcd --client-cert-auth -name a\n", { name: "a" }, "--client-cert-auth=true"],
  ["/usr/bin/etcd --name a --name=b\n", { name: "b" }, null],
  ['/usr/bin/etcd "--data-dir=/a b" --name "c d"', { "data-dir": "/a b", name: "c d" }, null],
  ["/usr/bin/etcd --experimental-max-learners 2", { "max-learners": "2" }, null],
  ["/usr/bin/etcd --name a --config-file /a.yml", { "config-file": "/a.yml" }, null],
  ["/usr/bin/etcd --config-file /a.yml", { "config-file": "" }, "--config-file=/a.yml"],
  ["/usr/bin/etcd --force-new-cluster\nETCD_INITIAL_CLUSTER_TOKEN=a", {}, null],
  ["/usr/bin/etcd --initial-cluster-state new", { "initial-cluster-state": "existing" }, null],
  ["/usr/bin/etcd --initial-cluster a=http://a:1 --discovery-srv a.test", {}, null],
  ["/usr/bin/etcd --initial-advertise-peer-urls http://a:1", {}, null],
  ["/usr/bin/etcd --quota-backend-bytes 9", {}, "--quota-backend-bytes=9"],
  ["/usr/bin/etcd --auto-compaction-retention 1", {}, "--auto-compaction-retention=1"],
  ["/usr/bin/etcd --unknown 1\nETCD_COMPACT_WHEN_FULL=true", {}, null],
])("after the run %j, the settings %j lack %p", (lastRun, given, missing) => {
  expect(settingsError(lastRun, new Map(Object.entries(given)))).toBe(
    missing && `lacks settings of etcd's last run: ${missing}`,
  );
});
