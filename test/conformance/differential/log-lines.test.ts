// Runs one scenario on a cluster of etcd and on a cluster of cairn, and compares the log lines that wait strategies,
// alerts, runbooks and diagnostic scripts match. cairn must write each with etcd's message, level and fields. It may add
// fields of its own.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect } from "node:net";
import { CertificateDirectory, makeAuthority } from "../../support/certificates.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { freePort } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";
import { TwoMembers } from "./two-members.ts";

/** Messages, with `#` in place of each ID and number. */
const SEARCHED = [
  "starting local member",
  "restarting local member",
  "published local member to cluster through raft",
  "now serving peer/client/metrics",
  "serving peer traffic",
  "ready to serve client requests",
  "serving client traffic insecurely; this is strongly discouraged!",
  "serving client traffic securely",
  "set initial cluster version",
  "enabled capabilities for version",
  "# is starting a new election at term #",
  "# became pre-candidate at term #",
  "# became candidate at term #",
  "# became leader at term #",
  "# became follower at term #",
  "raft.node: # elected leader # at term #",
  "raft.node: # lost leader # at term #",
  "leadership transfer starting",
  "leadership transfer finished",
  "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
  "waiting for ReadIndex response took too long, retrying",
  "timed out waiting for read index response (local node might have slow network)",
  "apply request took too long",
  "request stats",
  "added member",
  "promote member",
  "updated member",
  "removed member",
  "peer became active",
  "peer became inactive (message send to peer failed)",
  "established TCP streaming connection with remote peer",
  "lost TCP streaming connection with remote peer",
  "compact tree index",
  "finished scheduled compaction",
  "starting defragment",
  "defragmenting",
  "finished defragmenting directory",
  "finished defragment",
  "triggering snapshot",
  "sending database snapshot",
  "sent database snapshot",
  "applying snapshot",
  "applied snapshot",
  "sending database snapshot to client",
  "successfully sent database snapshot to client",
  "alarm raised",
  "alarm disarmed",
  "rejected connection on client endpoint",
  "received signal; shutting down",
  "closing etcd server",
  "closed etcd server",
  "data-dir used by this member must be removed",
];

/** Fields that describe parts of etcd which cairn does not have: the v2 store and two kinds of peer stream. */
const OMITTED = ["request-path", "stream-reader-type", "stream-writer-type"];

const QUOTA_BYTES = 2 * 1024 * 1024;
const KEY = btoa("k");

async function runScenario(cluster, certificates) {
  const securePort = await freePort();
  await cluster.startFirst(({ client }) => [
    `--listen-client-urls=http://127.0.0.1:${client},https://127.0.0.1:${securePort}`,
    `--cert-file=${certificates.certFile}`,
    `--key-file=${certificates.keyFile}`,
  ]);
  const { first } = cluster;
  const logged = (member, text) => until(() => member.log().includes(text));
  const socket = connect(securePort, "127.0.0.1").on("error", () => {});
  socket.end("this is not a TLS handshake\r\n\r\n").resume();
  await logged(first, "rejected connection");

  // The log is trimmed, so that the second member needs a snapshot.
  for (let i = 0; i < 30; i++) await cluster.call(first, "kv/put", { key: KEY });
  await logged(first, "saved snapshot");
  await cluster.call(first, "kv/compaction", { revision: 20, physical: true });
  await cluster.call(first, "maintenance/defragment", {});
  await cluster.post(first, "maintenance/snapshot", {});
  const ID = await cluster.addSecond();
  const { second } = cluster;
  const peerURLs = [`http://127.0.0.1:${second.ports.peer}`];
  await cluster.call(first, "cluster/member/update", { ID, peerURLs });

  // The leader is paused for longer than two heartbeat intervals.
  await until(async () => {
    const leader = await cluster.leader();
    process.kill(leader.pid, "SIGSTOP");
    await Bun.sleep(400);
    process.kill(leader.pid, "SIGCONT");
    await cluster.call(leader, "kv/put", { key: KEY });
    return leader.log().includes("failed to send out heartbeat");
  });

  // Without the other member, a read times out and the leader steps down.
  process.kill(second.pid, "SIGSTOP");
  await until(async () => {
    await cluster.post(first, "kv/range", { key: KEY });
    return first.log().includes("timed out waiting for read index");
  });
  await logged(first, "lost leader");
  process.kill(second.pid, "SIGCONT");

  await until(async () => {
    const leader = await cluster.leader();
    await cluster.restart(leader);
    return leader.log().includes("leadership transfer finished");
  });
  await cluster.call(cluster.first, "cluster/member/remove", { ID }, "member not found");
  await cluster.second.exited;

  const value = btoa("v".repeat(QUOTA_BYTES / 4));
  await until(async () => {
    const response = await cluster.post(cluster.first, "kv/put", { key: KEY, value });
    return response.includes("database space exceeded");
  });
  await logged(cluster.first, "alarm raised");
  const [alarm] = (await cluster.call(cluster.first, "maintenance/alarm", {})).alarms;
  await cluster.call(cluster.first, "maintenance/alarm", { ...alarm, action: "DEACTIVATE" });
  await cluster.first.stop();
}

function linesOf({ first, second }) {
  const texts = (first.log() + second.log()).split("\n").filter((text) => text.startsWith("{"));
  return texts.map((text) => JSON.parse(text));
}

/** Returns the level and the type of each field, over all lines with this message. */
function shapeOf(lines, message) {
  const matching = lines.filter(
    ({ msg }) => msg.replace(/\b[0-9a-f]{8,16}\b|\d+/g, "#") === message,
  );
  const { ts, caller, msg, level, ...fields } = Object.assign({}, ...matching);
  const types = Object.entries(fields)
    .filter(([name]) => !OMITTED.includes(name))
    .map(([name, value]) => [name, typeof value]);
  return { level, ...Object.fromEntries(types) };
}

long.needs("etcd").describe("differential: log lines", () => {
  const flags = [
    "--snapshot-count=10",
    "--experimental-snapshot-catchup-entries=2",
    "--experimental-warning-apply-duration=1ns",
    `--quota-backend-bytes=${QUOTA_BYTES}`,
  ];
  const clusters = [new TwoMembers("etcd", flags), new TwoMembers("cairn", flags)];
  const directory = new CertificateDirectory();

  beforeAll(async () => {
    const { cert, key } = await (await makeAuthority()).issue("m1");
    const certificates = {
      certFile: directory.write("cert.pem", cert),
      keyFile: directory.write("key.pem", key),
    };
    await Promise.all(clusters.map((cluster) => runScenario(cluster, certificates)));
  }, TEST_MS);

  afterAll(async () => {
    directory.remove();
    await Promise.all(clusters.map((cluster) => cluster.remove()));
  });

  test.each(SEARCHED)("%s", (message) => {
    const [expected, seen] = clusters.map((cluster) => shapeOf(linesOf(cluster), message));
    expect(expected.level).toBeString();
    expect(seen).toMatchObject(expected);
  });

  // The fields of the first depend on the release of etcd, and 3.6 appended "to disk" to the second.
  test.each(["starting an etcd server", "saved snapshot"])("a message begins with %s", (text) => {
    for (const cluster of clusters) {
      expect(linesOf(cluster).find(({ msg }) => msg.startsWith(text))?.level).toBe("info");
    }
  });
});
