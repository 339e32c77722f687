// The faults that strike real members. The fault table, the random rounds, the tests of the doctor and the degraded
// benchmark all take them from here:
//
//   await using fault = await hold(cluster, "hung-disk", [leader]);
//   ...
//   await fault.end();

import { closeSync, fstatSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import type { ClusterMember } from "../cluster/cluster-member.ts";
import type { ClusterProcesses } from "../cluster/cluster-processes.ts";
import { CLEAR_LINK, type Link } from "../cluster/links.ts";
import { canCrawl } from "../cluster/small-disk.ts";
import type { MemberKind } from "../reference-etcd.ts";
import { alterSyncs, canAlterSyncs } from "./syncs.ts";

export type Role = "leader" | "follower" | "all";

/** Options of `ClusterProcesses`. `hosts` needs `isolate`, and `smallDisks` the right to mount. */
export type Equipment = "proxied" | "hosts" | "smallDisks";

export interface Settings {
  /** Replaces the default of the fault, whose comment gives the unit. */
  readonly strength?: number;
  /** The members whose links with the victim are affected. The default is all others. */
  readonly peers?: readonly ClusterMember[];
  /** Set if the caller writes and checks every revision. A fault then waits for those writes instead of making any. */
  readonly hasOwnLoad?: boolean;
}

/** Ends a fault. It does not wait for the cluster to recover. */
type Cure = () => unknown;

export interface Fault {
  readonly description: string;
  readonly roles: readonly Role[];
  /** The cluster needs one of these. The first is the most realistic. */
  readonly needs?: readonly Equipment[];
  /** Whether the members need flags with which they keep little log (`snapshotFlags`). */
  readonly needsShortLog?: boolean;
  /** Whether the judge writes only rarely, and abandons one long lease. */
  readonly isQuiet?: boolean;
  readonly isCairnOnly?: boolean;
  /** Returns whether this machine has the means for the fault. */
  isAvailable?(): boolean;
  inject(
    cluster: ClusterProcesses,
    victim: ClusterMember,
    settings: Settings,
  ): Cure | Promise<Cure>;
}

const ONE: readonly Role[] = ["leader", "follower"];
const ANY: readonly Role[] = [...ONE, "all"];
const HUNG = "delay_enter=3600s";
const PAGE_BYTES = 4096;
/** More than two snapshots of the log and what is kept behind them, with `snapshotFlags`. */
const ENTRIES_BEHIND = 250;
const WRITES_AT_ONCE = 25;
const LOG_KEPT_ELECTION_TIMEOUTS = 3;
/** Bytes per second at which a member catches up, for about 40 s. */
const CATCH_UP_RATE = 80_000;
const CATCH_UP_BYTES = 3_000_000;

/** Snapshots often, and little of the log kept behind them, so that followers that were away need one. */
export function snapshotFlags(kind: MemberKind): string[] {
  const catchUp =
    kind === "etcd" ? "--experimental-snapshot-catchup-entries" : "--snapshot-catchup-entries";
  return ["--snapshot-count=100", `${catchUp}=20`];
}

type Direction = "in" | "out" | "both";

function changeLinks(
  cluster: ClusterProcesses,
  victim: ClusterMember,
  direction: Direction,
  change: Partial<Link>,
  peers: readonly ClusterMember[] = cluster.othersOf(victim),
): Cure {
  const set = (state: Partial<Link>) => {
    for (const { name } of peers) {
      if (direction !== "in") cluster.links.set(victim.name, name, state);
      if (direction !== "out") cluster.links.set(name, victim.name, state);
    }
  };
  set(change);
  return () => set(Object.fromEntries(Object.keys(change).map((key) => [key, CLEAR_LINK[key]])));
}

function linkFault(
  description: string,
  roles: readonly Role[],
  direction: Direction,
  change: (strength?: number) => Partial<Link>,
): Fault {
  const inject: Fault["inject"] = (cluster, victim, { strength, peers }) =>
    changeLinks(cluster, victim, direction, change(strength), peers);
  return { description, roles, needs: ["proxied"], inject };
}

/** Starts a member that has exited, as a service manager would. */
function revive(cluster: ClusterProcesses, member: ClusterMember): void {
  if (!member.isRunning) cluster.restart(member);
}

/** Stops a member, and returns when it has missed more log than the others keep. */
export async function leaveBehind(
  cluster: ClusterProcesses,
  member: ClusterMember,
  { hasOwnLoad }: Settings = {},
): Promise<void> {
  await member.terminate();
  await (hasOwnLoad ? awaitEntries(cluster) : writeEntries(cluster, "/missed", CATCH_UP_BYTES));
  // A leader keeps its log for a member that has responded lately.
  await Bun.sleep(LOG_KEPT_ELECTION_TIMEOUTS * cluster.options.electionMs);
  await (hasOwnLoad ? awaitEntries(cluster) : writeEntries(cluster, "/missed-later", 0));
}

async function writeEntries(cluster: ClusterProcesses, prefix: string, bytes: number) {
  const value = "v".repeat(bytes / ENTRIES_BEHIND);
  for (let first = 0; first < ENTRIES_BEHIND; first += WRITES_AT_ONCE) {
    const keys = Array.from({ length: WRITES_AT_ONCE }, (_, at) => `${prefix}/${first + at}`);
    await Promise.all(keys.map((key) => cluster.ask(method("KV", "Put"), { key, value })));
  }
}

async function awaitEntries(cluster: ClusterProcesses) {
  let first: number | undefined;
  await cluster.wait("progress without a member", async () => {
    const status = await (await cluster.waitForLeader()).status();
    first ??= status?.appliedIndex;
    return status !== null && status.appliedIndex > first + ENTRIES_BEHIND;
  });
}

/** A member starts far behind, after `prepare`. The strength is the rate of its links in bytes per second. */
function catchUpFault(
  description: string,
  options: Partial<Fault>,
  prepare?: (cluster: ClusterProcesses, victim: ClusterMember) => unknown,
): Fault {
  const inject: Fault["inject"] = async (cluster, victim, settings) => {
    const { strength = CATCH_UP_RATE } = settings;
    await leaveBehind(cluster, victim, settings);
    await prepare?.(cluster, victim);
    const cure = changeLinks(cluster, victim, "in", { bytesPerSecond: strength });
    cluster.restart(victim);
    return cure;
  };
  return { description, roles: ["follower"], needs: ["proxied"], inject, ...options };
}

/** Overwrites every page of a stopped member's database, except the two meta pages. */
function corruptDatabase({ dataDirectory }: ClusterMember): void {
  const file = openSync(join(dataDirectory, "member", "snap", "db"), "r+");
  const garbage = Buffer.alloc(fstatSync(file).size - 2 * PAGE_BYTES, 0x55);
  writeSync(file, garbage, 0, garbage.length, 2 * PAGE_BYTES);
  closeSync(file);
}

const PROCESS_FAULTS = {
  killed: {
    description: "The process is killed, and later started again.",
    roles: ANY,
    async inject(cluster, victim) {
      await victim.kill();
      return () => revive(cluster, victim);
    },
  },
  stopped: {
    description: "The process gets SIGTERM, and is later started again.",
    roles: ONE,
    async inject(cluster, victim) {
      await victim.terminate();
      return () => revive(cluster, victim);
    },
  },
  paused: {
    description: "The process is frozen, and its connections stay open.",
    roles: ANY,
    inject(_, victim) {
      victim.pause();
      return () => victim.resume();
    },
  },
  throttled: {
    description: "The process runs for 100 ms of every 800, as under a CPU limit.",
    roles: ONE,
    inject(_, victim) {
      let step = 0;
      const timer = setInterval(() => (step++ % 8 === 0 ? victim.resume() : victim.pause()), 100);
      return () => {
        clearInterval(timer);
        victim.resume();
      };
    },
  },
} satisfies Record<string, Fault>;

const LINK_FAULTS = {
  unplugged: {
    description: "All packets of the host are lost, including those of clients.",
    roles: ONE,
    needs: ["hosts"],
    inject: (_, { host }) => host.unplug(),
  },
  isolated: linkFault("Nothing passes between the member and its peers.", ANY, "both", () => ({
    cut: "drop",
  })),
  reset: linkFault(
    "All connections with peers are reset, including new ones.",
    ONE,
    "both",
    () => ({
      cut: "reset",
    }),
  ),
  deaf: linkFault("The member receives nothing from its peers.", ONE, "in", () => ({
    cut: "drop",
  })),
  mute: linkFault("Nothing that the member sends reaches its peers.", ONE, "out", () => ({
    cut: "drop",
  })),
  "cut-from-leader": {
    description: "Nothing passes between one follower and the leader.",
    roles: ["follower"],
    needs: ["proxied"],
    inject: async (cluster, victim) =>
      changeLinks(cluster, victim, "both", { cut: "drop" }, [await cluster.waitForLeader()]),
  },
  "cannot-dial": linkFault(
    "The connections that the member opens are reset, while those of its peers work.",
    ONE,
    "out",
    () => ({ resetsDials: true }),
  ),
  "cannot-be-dialed": {
    description: "The member refuses the connections of its peers, while its own work.",
    roles: ONE,
    needs: ["proxied"],
    inject(cluster, victim) {
      cluster.stopProxy(victim);
      return () => cluster.startProxy(victim);
    },
  },
  "cannot-call-back": {
    description: "The member refuses the connections of its peers, and its call-backs fail.",
    roles: ["follower"],
    needs: ["proxied"],
    inject(cluster, victim) {
      const unblock = changeLinks(cluster, victim, "out", { blocksCallBacks: true });
      cluster.stopProxy(victim);
      return () => cluster.startProxy(victim).then(unblock);
    },
  },
  firewalled: linkFault(
    "New connections to the member hang, while open ones work.",
    ["follower"],
    "in",
    () => ({ dropsDials: true }),
  ),
  "wrong-mtu": {
    description: "Packets of more than 1,400 bytes between the member and its peers are lost.",
    roles: ANY,
    needs: ["hosts", "proxied"],
    inject: (cluster, victim, { peers }) =>
      victim.host?.limitPackets(1400) ??
      changeLinks(cluster, victim, "both", { chunkBytesMax: 1400 }, peers),
  },
  /** The strength is in bytes per second. */
  starved: linkFault(
    "Each connection with a peer carries 4 kB/s, which is enough for heartbeats but not for data.",
    ANY,
    "both",
    (bytesPerSecond = 4000) => ({ bytesPerSecond }),
  ),
  /** The strength is in Mbit/s. */
  "narrow-link": {
    description: "All connections with peers share 0.1 Mbit/s, and lose what exceeds that.",
    roles: ONE,
    needs: ["hosts"],
    inject: (_, { host }, { strength = 0.1 }) => host.limitLink(strength),
  },
  /** The strength is the delay in milliseconds. */
  distant: linkFault(
    "Data from and to peers takes 200 ms each way.",
    ANY,
    "both",
    (delayMs = 200) => ({ delayMs }),
  ),
  garbled: linkFault("Bytes from and to peers arrive changed.", ["follower"], "both", () => ({
    isGarbled: true,
  })),
} satisfies Record<string, Fault>;

/** The member starts while its link already has the fault. */
function atStart(name: keyof typeof LINK_FAULTS): Fault {
  const fault: Fault = LINK_FAULTS[name];
  const inject: Fault["inject"] = async (cluster, victim, settings) => {
    await victim.terminate();
    const cure = await fault.inject(cluster, victim, settings);
    cluster.restart(victim);
    return cure;
  };
  const description = `The member is restarted while it has the fault ${name}.`;
  return { description, roles: ["follower"], needs: fault.needs, inject };
}

const LINK_VARIANTS = {
  "starts-firewalled": atStart("firewalled"),
  "starts-unable-to-dial": atStart("cannot-dial"),
  "starts-with-wrong-mtu": atStart("wrong-mtu"),
  "quiet-wrong-mtu": {
    description: "In a quiet cluster, a client retries a large put at a member with a wrong MTU.",
    roles: ONE,
    needs: ["hosts"],
    isQuiet: true,
    inject(cluster, victim, settings) {
      const cure = LINK_FAULTS["wrong-mtu"].inject(cluster, victim, settings);
      const request = { key: "/retried", value: "v".repeat(4000) };
      const put = () =>
        victim.client.unary(method("KV", "Put"), request, { timeoutMilliseconds: 5000 });
      const timer = setInterval(put, 2000);
      return () => {
        clearInterval(timer);
        return cure();
      };
    },
  },
} satisfies Record<string, Fault>;

const DISK_FAULTS = {
  /** The strength is the delay in milliseconds. */
  "slow-disk": {
    description: "Every sync takes 1.2 s.",
    isAvailable: canAlterSyncs,
    roles: ANY,
    inject: (_, { pid }, { strength = 1200 }) => alterSyncs(pid, `delay_enter=${strength}ms`),
  },
  "hung-disk": {
    description: "No sync returns.",
    isAvailable: canAlterSyncs,
    roles: ANY,
    inject: (_, { pid }) => alterSyncs(pid, HUNG),
  },
  /** The strength is the length of the shared part in election timeouts. */
  "shared-stall": {
    description: "All disks hang for 15 election timeouts, and that of the member stays hung.",
    isAvailable: canAlterSyncs,
    roles: ONE,
    async inject(cluster, victim, { strength = 15 }) {
      await using _others = await hold(cluster, "hung-disk", cluster.othersOf(victim));
      const cure = await alterSyncs(victim.pid, HUNG);
      await Bun.sleep(strength * cluster.options.electionMs);
      return cure;
    },
  },
  "failing-disk": {
    description: "Every sync fails with EIO. The member is later started again.",
    isAvailable: canAlterSyncs,
    roles: ONE,
    async inject(cluster, victim) {
      const cure = await alterSyncs(victim.pid, "error=EIO");
      return async () => {
        await cure();
        await victim.kill();
        revive(cluster, victim);
      };
    },
  },
  "frozen-volume": {
    description: "The file system is frozen, so writes hang as well as syncs.",
    roles: ONE,
    needs: ["smallDisks"],
    inject(_, { disk }) {
      disk.freeze();
      return () => disk.thaw();
    },
  },
  "crawling-volume": {
    description: "The device writes 1 kB/s, so writes return but syncs take seconds for each page.",
    isAvailable: canCrawl,
    roles: ["leader"],
    needs: ["smallDisks"],
    inject(_, { disk, pid }) {
      if (!disk.crawl(pid)) throw new Error("this needs version 1 of control groups");
      return () => disk.thaw();
    },
  },
  "full-disk": {
    description: "Another program fills the disk. A member that exits is later started again.",
    roles: ONE,
    needs: ["smallDisks"],
    inject(cluster, victim) {
      victim.disk.fill();
      return () => {
        victim.disk.empty();
        revive(cluster, victim);
      };
    },
  },
} satisfies Record<string, Fault>;

const CATCH_UP_FAULTS = {
  returns: catchUpFault("The member is restarted, and receives a snapshot over a slow link.", {
    needsShortLog: true,
  }),
  "returns-by-log": catchUpFault(
    "The member is restarted, and receives the missing log over a slow link.",
    {},
  ),
  joins: catchUpFault(
    "The member is replaced by an empty one, which gets its data over a slow link.",
    { needsShortLog: true },
    async (cluster, victim) => {
      await cluster.removeMember(victim);
      victim.wipe();
      await cluster.addMember(victim);
    },
  ),
  repairs: catchUpFault(
    "The member starts with a corrupt database, and replaces it over a slow link.",
    { needsShortLog: true, isCairnOnly: true },
    (_, victim) => corruptDatabase(victim),
  ),
} satisfies Record<string, Fault>;

const CATALOG = {
  ...PROCESS_FAULTS,
  ...LINK_FAULTS,
  ...LINK_VARIANTS,
  ...DISK_FAULTS,
  ...CATCH_UP_FAULTS,
};

export type FaultName = keyof typeof CATALOG;
export const FAULTS: Record<FaultName, Fault> = CATALOG;

/** A fault and the role that it strikes, such as `hung-disk/leader`. */
export type Cell = `${FaultName}/${Role}`;

export const CELLS = Object.entries(FAULTS).flatMap(([name, { roles }]) =>
  roles.map((role) => `${name}/${role}` as Cell),
);

export function partsOf(cell: Cell): [FaultName, Role] {
  return cell.split("/") as [FaultName, Role];
}

export async function membersIn(cluster: ClusterProcesses, role: Role): Promise<ClusterMember[]> {
  if (role === "all") return [...cluster.members];
  const leader = await cluster.waitForLeader();
  return role === "leader" ? [leader] : cluster.othersOf(leader).slice(0, 1);
}

export interface HeldFault extends AsyncDisposable {
  /** Ends the fault, unless it has already ended. */
  end(): Promise<void>;
}

/** Strikes members with a fault, which lasts until it is ended or disposed of. */
export async function hold(
  cluster: ClusterProcesses,
  name: FaultName,
  victims: readonly ClusterMember[],
  settings: Settings = {},
): Promise<HeldFault> {
  const cures = await Promise.all(
    victims.map((victim) => FAULTS[name].inject(cluster, victim, settings)),
  );
  const end = async () => void (await Promise.all(cures.splice(0).map((cure) => cure())));
  return { end, [Symbol.asyncDispose]: end };
}
