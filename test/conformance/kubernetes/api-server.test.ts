// What Kubernetes' API server asks of its store, asked by the real one: pages, lists from its cache, watches, guarded
// updates, events that end with their lease, compactions, and a store that is killed under it.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { cairnCommand } from "../../support/cairn-command.ts";
import { CertificateDirectory } from "../../support/certificates.ts";
import { freePortPair } from "../../support/cluster/ports.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { type Member, type MemberOptions, startMember } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";
import { API_SERVER, ApiServer, type KubernetesObject, type WatchEvent } from "./api-server.ts";
import { securedStore } from "./secured-store.ts";
import { createAllKinds, expectAsServed } from "./stored-objects.ts";

const CORE = "/api/v1/namespaces/default";
const MAPS = `${CORE}/configmaps`;
const MAP_COUNT = 250;
const PAGE = 100;
/** A stream that begins with what is there, and says by a bookmark when that was all. */
const FROM_THE_BEGINNING =
  "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";
const ALL_THERE = "k8s.io/initial-events-end";

const map = (name: string, value: string) => ({ metadata: { name }, data: { value } });
const mapNames = Array.from({ length: MAP_COUNT }, (_, at) => `map-${String(at).padStart(3, "0")}`);
const namesOf = ({ items = [] }: KubernetesObject) => items.map(({ metadata }) => metadata.name);
const isAllThere = ({ object }: WatchEvent) => ALL_THERE in (object.metadata.annotations ?? {});
const summaryOf = ({ type, object }: WatchEvent) =>
  `${type} ${object.metadata.name} ${object.data?.value}`;

long.needs(API_SERVER).describe(API_SERVER, () => {
  const files = new CertificateDirectory();
  let options: MemberOptions;
  let member: Member;
  let api: ApiServer;
  /** Asks for a page at a revision that the API server's next compactions take away. */
  let oldPage: string;

  beforeAll(async () => {
    const store = await securedStore("cairn", files);
    // A member that is started again must find its port free.
    const [client, peer] = await freePortPair();
    options = { ...store.options, ports: { client, peer } };
    member = await startMember(options);
    api = await ApiServer.start({
      endpoints: [member.url],
      authority: store.authority,
      flags: [
        ...["--authorization-mode=AlwaysAllow", "--etcd-compaction-interval=3s"],
        "--disable-admission-plugins=ServiceAccount",
        // Pages come from the store, and not from what the API server remembers of older revisions.
        ...["--feature-gates=ListFromCacheSnapshot=false", "--event-ttl=2s"],
      ],
    });
    await Promise.all(mapNames.map((name) => create(MAPS, map(name, "first"))));
    oldPage = `limit=${PAGE}&continue=${(await list(`limit=${PAGE}`)).metadata.continue}`;
  }, TEST_MS);

  afterAll(async () => {
    await api?.remove();
    await member?.remove();
    files.remove();
  });

  async function create(path: string, body: object): Promise<KubernetesObject> {
    const answer = await api.call("POST", path, body);
    expect(answer).toMatchObject({ status: 201 });
    return answer.body;
  }

  async function list(query: string): Promise<KubernetesObject> {
    return (await api.call("GET", `${MAPS}?${query}`)).body;
  }

  /** All names, page by page; null when a compaction came in between. */
  async function namesByPage(): Promise<unknown[] | null> {
    const names: unknown[] = [];
    let page = await list(`limit=${PAGE}`);
    while (page.reason !== "Expired") {
      names.push(...namesOf(page));
      const { continue: next, remainingItemCount: left } = page.metadata;
      if (!next) return names;
      expect(left).toBe(MAP_COUNT - names.length);
      page = await list(`limit=${PAGE}&continue=${next}`);
    }
    return null;
  }

  test("reads pages of one revision", async () => {
    let names: unknown[] | null = null;
    await until(async () => {
      names = await namesByPage();
      return names !== null;
    });
    expect(names!).toEqual(mapNames);
  });

  test("answers lists from its cache, once the store has said that it is up to date", async () => {
    const answered =
      /consistent_read_total{fallback="false",.*resource="configmaps",success="true"} \d/;
    await until(async () => {
      expect(namesOf(await list(""))).toEqual(mapNames);
      return answered.test(await api.text("/metrics"));
    });
  });

  test("refuses an update of what has changed meanwhile", async () => {
    const old = await create(MAPS, map("guarded", "first"));
    const update = { ...old, data: { value: "second" } };
    expect((await api.call("PUT", `${MAPS}/guarded`, update)).status).toBe(200);
    expect((await api.call("PUT", `${MAPS}/guarded`, update)).body.reason).toBe("Conflict");
    expect((await api.call("DELETE", `${MAPS}/guarded`)).status).toBe(200);
  });

  test("watches from the beginning, and through a kill of the store", async () => {
    const seen: WatchEvent[] = [];
    for await (const event of api.watch(`${MAPS}?${FROM_THE_BEGINNING}`)) {
      if (event.type !== "BOOKMARK") seen.push(event);
      else if (isAllThere(event)) {
        await create(MAPS, map("one-more", "first"));
        await member.kill();
        member = await startMember({
          ...options,
          directory: member.directory,
          ports: member.ports,
        });
        const changed = map("one-more", "second");
        // The API server does not repeat a write that the store may have got.
        await until(
          async () => (await api.call("PUT", `${MAPS}/one-more`, changed)).status === 200,
        );
        await api.call("DELETE", `${MAPS}/one-more`);
      }
      if (event.type === "DELETED") break;
    }
    expect(seen.slice(0, MAP_COUNT).map(({ object }) => object.metadata.name)).toEqual(mapNames);
    expect(seen.slice(MAP_COUNT).map(summaryOf)).toEqual([
      "ADDED one-more first",
      "MODIFIED one-more second",
      "DELETED one-more second",
    ]);
  });

  test("sees events end with their lease", async () => {
    const name = "short-lived";
    const involvedObject = { kind: "Pod", namespace: "default", name: "any" };
    const { metadata } = await create(`${CORE}/events`, { metadata: { name }, involvedObject });
    const since = `${CORE}/events?watch=1&resourceVersion=${metadata.resourceVersion}`;
    for await (const { type, object } of api.watch(since)) {
      expect([type, object.metadata.name]).toEqual(["DELETED", name]);
      break;
    }
  });

  test("refuses a page whose revision is compacted", async () => {
    await until(async () => (await list(oldPage)).reason === "Expired");
  });

  test("stores objects that `get --decode` prints like it serves them", async () => {
    await createAllKinds(api);
    const { ca, cert, key } = options.tls as Readonly<Record<string, string>>;
    const run = Bun.spawnSync([
      ...cairnCommand("ctl"),
      ...["get", "/registry/", "--prefix", "--decode", "--show-managed-fields"],
      ...[`--endpoints=${member.url}`, `--cacert=${files.write("a.crt", ca!)}`],
      ...[`--cert=${files.write("c.crt", cert!)}`, `--key=${files.write("c.key", key!)}`],
    ]);
    expect(run.stderr.toString()).toBe("");
    await expectAsServed(api, run.stdout.toString());
  });
});
