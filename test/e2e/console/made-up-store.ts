// Fills a member with keys as a small company would have them.

const POD_PHASES = ["Running", "Running", "Running", "Pending"];

type Write = readonly [key: string, value: string | Uint8Array<ArrayBuffer>];

function json(value: object): string {
  return JSON.stringify(value);
}

function pod(name: string, image: string, index: number): Write {
  const now = new Date().toISOString().replace(/\.\d+/, "");
  const object = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      name,
      namespace: "shop",
      uid: `0b6c1f2e-0000-4000-8000-${String(index).padStart(12, "0")}`,
      labels: { app: name.split("-")[0] },
      managedFields: [
        { manager: "kube-controller-manager", operation: "Update", time: now, fieldsV1: {} },
        { manager: "kubelet", operation: "Update", subresource: "status", time: now, fieldsV1: {} },
      ],
    },
    spec: {
      containers: [
        {
          name: "main",
          image,
          ports: [{ containerPort: 8080, protocol: "TCP" }],
          resources: { limits: { cpu: "500m", memory: "256Mi" } },
        },
      ],
      nodeName: `node-${index % 3}`,
      restartPolicy: "Always",
    },
    status: { phase: POD_PHASES[index % POD_PHASES.length], podIP: `10.0.${index % 3}.${index}` },
  };
  return [`/registry/pods/shop/${name}`, json(object)];
}

function secret(name: string): Write {
  const object = {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name, namespace: "shop" },
    data: { password: btoa("correct horse") },
  };
  return [`/registry/secrets/shop/${name}`, json(object)];
}

function writes(): Write[] {
  const pods = ["web", "cart", "search", "mail"].flatMap((app, at) =>
    Array.from({ length: 6 }, (_, index) =>
      pod(
        `${app}-${(7919 * (at + 2) * (index + 3)).toString(36)}`,
        `${app}:1.${at}`,
        at * 6 + index,
      ),
    ),
  );
  const flags = {
    newCart: true,
    checkout: { steps: 2, guests: true },
    countries: ["de", "fr", "pl"],
  };
  return [
    ...pods,
    secret("database"),
    ["config/shop/features", json(flags)],
    ["config/shop/limits", json({ requests: 100, burst: 20 })],
    ["config/shop/limits", json({ requests: 150, burst: 20 })],
    ["config/shop/limits", json({ requests: 150, burst: 40, queue: 10 })],
    ["config/shop/banner", "Free shipping until Sunday"],
    ["config/mail/template", "Dear customer,\n\nyour order is on its way.\n"],
    ["images/logo", Uint8Array.from({ length: 300 }, (_, index) => (index * 37) % 256)],
  ];
}

export async function writeKeys(url: string, all: readonly Write[]): Promise<void> {
  for (const [key, body] of all) {
    const path = encodeURIComponent(key).replaceAll("%2F", "/");
    const { ok, status } = await fetch(`${url}/kv/${path}`, { method: "PUT", body });
    if (!ok) throw new Error(`writing ${key} failed: ${status}`);
  }
}

/** Writes keys whose names end in the numbers from 1000 on. */
export async function writeNumbered(url: string, prefix: string, count: number): Promise<void> {
  const puts = Array.from({ length: count }, (_, i) => ({
    put: `${prefix}${1000 + i}`,
    value: `${i}`,
  }));
  for (let at = 0; at < count; at += 100) {
    const body = `{"then":${JSON.stringify(puts.slice(at, at + 100))}}`;
    const { ok, status } = await fetch(`${url}/txn`, { method: "POST", body });
    if (!ok) throw new Error(`writing ${prefix} failed: ${status}`);
  }
}

/** Writes everything, and takes a lock. */
export async function fillStore(url: string): Promise<void> {
  await writeKeys(url, writes());
  await fetch(`${url}/kv/sessions/4711?ttl=1h`, { method: "PUT", body: "cart-17" });
  await fetch(`${url}/locks/nightly-report?ttl=1h`, { method: "POST" });
}
