import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { prepare } from "./prepare.ts";
import { recordPassword, stalePods, updateCertificates } from "./secrets.ts";

const SERVER = {
  secret: "a-server-tls",
  commonName: "a-server",
  dnsNames: ["a"],
  ipAddresses: ["127.0.0.1"],
  usages: ["server auth", "client auth"],
};

/** A release whose pods have these commands, and whose secrets are in a map. */
function hookOf(release, commands = []) {
  const secrets = new Map();
  const calls = [];
  const labels = { "app.kubernetes.io/name": "cairn", "cairn/cluster": "a" };
  const kubernetes = {
    pods: async () =>
      commands.map((command, at) => ({
        metadata: { name: `a-${at}`, uid: `uid-${at}`, labels },
        spec: {
          containers: [{ command }],
          volumes: [{ name: "peer-tls", secret: { secretName: SERVER.secret } }],
        },
        status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] },
      })),
    get: async (kind, name) => (kind === "secrets" && structuredClone(secrets.get(name))) || null,
    allowsPatch: async () => true,
    createSecret: async (name, secret) => secrets.set(name, secret),
    async patch(kind, name, { metadata, data }) {
      if (kind !== "secrets") return;
      Object.assign(secrets.get(name).metadata.annotations, metadata?.annotations);
      Object.assign(secrets.get(name).data, data);
    },
  };
  return {
    release: { name: "a", size: 3, certificates: [], ...release },
    kubernetes,
    clock: new SimClock(),
    secrets,
    log() {},
    ctl: async (...words) => calls.push(words.join(" ")),
    calls,
    read: (name, key) => atob(secrets.get(name).data[key]),
  };
}

test("a certificate is issued again only when its names change, and by the same CA", async () => {
  const hook = hookOf({ certificates: [SERVER] });
  await prepare(hook);
  const first = hook.read(SERVER.secret, "tls.crt");
  const authority = new X509Certificate(hook.read("a-ca", "tls.crt"));
  await prepare(hook);
  await updateCertificates(hook);
  expect(hook.read(SERVER.secret, "tls.crt")).toBe(first);
  hook.release.certificates = [{ ...SERVER, dnsNames: ["a", "b"] }];
  await updateCertificates(hook);
  const second = new X509Certificate(hook.read(SERVER.secret, "tls.crt"));
  expect(second.subjectAltName).toBe("DNS:a, DNS:b, IP Address:127.0.0.1");
  expect(second.verify(authority.publicKey)).toBe(true);
});

test("the join secret is generated once", async () => {
  const hook = hookOf({ joinSecret: "a-join" }, [[]]);
  await prepare(hook);
  const secret = hook.read("a-join", "secret");
  expect(secret).toMatch(/^[0-9a-f]{64}$/);
  await prepare(hook);
  expect(hook.read("a-join", "secret")).toBe(secret);
});

test("a release whose manifest has its certificates is not upgraded", async () => {
  const hook = hookOf({ certificates: [SERVER] });
  const template = { metadata: { labels: { "app.kubernetes.io/name": "cairn" } } };
  hook.kubernetes.get = async () => ({ spec: { template } });
  await expect(prepare(hook)).rejects.toThrow("upgrade it to chart 0.13.0 first");
  expect(hook.secrets.size).toBe(0);
});

test("the cluster is resized beforehand only if pods are about to stop", async () => {
  const [same, smaller] = [3, 1].map((size) => hookOf({ size }, [[], [], []]));
  await Promise.all([prepare(same), prepare(smaller)]);
  expect([same.calls, smaller.calls]).toEqual([[], ["cluster resize 1 --wait-for-removal"]]);
});

test("no member is removed if Kubernetes would reject the claims", async () => {
  const hook = hookOf({ size: 1 }, [[], [], []]);
  hook.kubernetes.allowsPatch = async () => false;
  await expect(prepare(hook)).rejects.toThrow("values in persistence");
  expect(hook.calls).toEqual([]);
});

test("the data directory on a volume cannot change, even while the cluster is paused", async () => {
  const command = ["--data-dir=/var/lib/etcd/data", "--data-dir=/var/lib/etcd/own/"];
  const release = { hasVolumes: true, dataDirectory: "/var/lib/etcd/data" };
  const [running, paused] = [[command], []].map((commands) => hookOf(release, commands));
  const template = { metadata: {}, spec: { containers: [{ command }] } };
  paused.kubernetes.get = async () => ({ spec: { template } });
  for (const hook of [running, paused]) {
    await expect(prepare(hook)).rejects.toThrow("set --data-dir=/var/lib/etcd/own/ in extraArgs");
    await prepare({ ...hook, release: { ...hook.release, hasVolumes: false } });
    hook.release.dataDirectory = "/var/lib/etcd/own";
    await prepare(hook);
  }
});

test("a peer name that the members would reject changes nothing", async () => {
  const release = { peer: { source: "certManager", commonName: "peer.a.apps" } };
  const hook = hookOf(release, [["--peer-cert-allowed-cn=a-peer"]]);
  await expect(prepare(hook)).rejects.toThrow("keepCommonNames");
  hook.release.peer.source = "existing";
  await expect(prepare(hook)).rejects.toThrow("tls.existing.peerCommonName");
  expect(hook.calls).toEqual([]);
  hook.release.peer.commonName = "a-peer";
  await prepare(hook);
});

test("the peer certificate may change only if old and new members trust each other", async () => {
  const peer = { source: "helm", secret: SERVER.secret, issuer: "company" };
  const [hook, other] = [0, 1].map(() =>
    hookOf({ certificates: [SERVER], peer: { ...peer } }, [[]]),
  );
  await Promise.all([prepare(hook), prepare(other)]);
  await prepare(hook);
  const [current, foreign] = [hook, other].map(({ secrets }) => secrets.get(SERVER.secret));
  const both = btoa(atob(current.data["ca.crt"]) + atob(foreign.data["ca.crt"]));

  hook.release.peer.source = "certManager";
  await expect(prepare(hook)).rejects.toThrow("issuer company is unknown");
  current.metadata.annotations["cert-manager.io/issuer-name"] = "company";
  await prepare(hook);

  hook.release.peer = { ...peer, source: "existing", secret: "own" };
  await expect(prepare(hook)).rejects.toThrow("own must exist");
  hook.secrets.set("own", foreign);
  await expect(prepare(hook)).rejects.toThrow("both CAs");
  await prepare({ ...hook, release: { ...hook.release, paused: true, hasVolumes: true } });
  foreign.data["ca.crt"] = both;
  await expect(prepare(hook)).rejects.toThrow("both CAs");
  current.data["ca.crt"] = both;
  await prepare(hook);
});

test("the pods become stale when the root password changes, but not when it is first seen", async () => {
  const hook = hookOf({ digestSecret: "a-root-digest" }, [[], []]);
  const staleAfter = async (rootPassword) => {
    await prepare(hook);
    await recordPassword({ ...hook, rootPassword });
    return stalePods(hook);
  };
  expect(await staleAfter("first")).toEqual([]);
  expect(await staleAfter("first")).toEqual([]);
  expect(await staleAfter("second")).toEqual(["uid-0", "uid-1"]);
  expect(await staleAfter("second")).toEqual(["uid-0", "uid-1"]);
});
