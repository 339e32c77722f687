/**
 * The simulated Kubernetes cluster: how much it stores, and which object it writes next. The manual
 * (docs/internals/performance.md) explains the assumptions.
 *
 * Objects are numbered within their resource. A pod's number is its place in the cluster, which
 * passes to its replacement when the pod is deleted.
 */

export interface Workload {
  readonly podsPerNode: number;
  readonly podLifetimeMs: number;
  /** Every namespace is listed once in this time. */
  readonly listIntervalMs: number;
  readonly compactIntervalMs: number;
  readonly seed: number;
}

export const Resource = { leases: 0, pods: 1 } as const;
export type Resource = (typeof Resource)[keyof typeof Resource];

/** The writes in the life of a pod, in order. */
export const PodStep = {
  create: 0,
  bind: 1,
  running: 2,
  ready: 3,
  terminating: 4,
  stopped: 5,
  /** The API server stores the end of the grace period before it deletes the pod. */
  released: 6,
  delete: 7,
} as const;

export const API_SERVERS = 3;
export const PODS_PER_NAMESPACE = 1000;
/** The default page size of client-go and kubectl. */
export const PAGE_KEYS = 500;
/** Each API server reads all key names of both resources once a minute, to estimate the cost of lists. */
export const KEY_LISTS_PER_SECOND = (API_SERVERS * 2) / 60;
export const LEASE_BYTES = 500;
export const POD_BYTES_MIN = 10_000;
export const POD_BYTES_MAX = 20_000;

const LEASE_RENEWAL_MS = 10_000;
const WRITES_PER_POD = 8;
/** The kubelet reads a pod before each of its three status updates, and the API server before each of two deletions. */
const READS_PER_POD = 5;
/** Time between the writes to a pod while it starts or terminates. */
const POD_STEP_MS = 1000;
/** A run begins with pods in each of these steps, so that its mix of writes is steady at once. */
const FIRST_STEPS = Object.values(PodStep).slice(PodStep.bind, PodStep.delete);
/** History is kept for two compaction intervals, and a compaction may take a third one. */
const HISTORY_INTERVALS = 3;
/** Allowance for keys, partly filled pages and fragmentation in the database file. */
const DATABASE_OVERHEAD = 1.5;

export interface Rates {
  readonly leaseWrites: number;
  readonly podWrites: number;
  readonly reads: number;
  readonly lists: number;
}

export function countNamespaces(pods: number): number {
  return Math.ceil(pods / PODS_PER_NAMESPACE);
}

export function ratesPerSecond(workload: Workload, nodes: number): Rates {
  const pods = nodes * workload.podsPerNode;
  return {
    leaseWrites: (nodes * 1000) / LEASE_RENEWAL_MS,
    podWrites: (pods * WRITES_PER_POD * 1000) / workload.podLifetimeMs,
    reads: (pods * READS_PER_POD * 1000) / workload.podLifetimeMs,
    lists: (countNamespaces(pods) * 1000) / workload.listIntervalMs,
  };
}

/** Estimates how much of the database quota one node needs, including its history. */
export function estimateBytesPerNode(workload: Workload): number {
  const podBytes = (POD_BYTES_MIN + POD_BYTES_MAX) / 2;
  const { leaseWrites, podWrites } = ratesPerSecond(workload, 1);
  const historySeconds = (HISTORY_INTERVALS * workload.compactIntervalMs) / 1000;
  const history = (leaseWrites * LEASE_BYTES + podWrites * podBytes) * historySeconds;
  return (LEASE_BYTES + workload.podsPerNode * podBytes + history) * DATABASE_OVERHEAD;
}

/** Returns a pseudorandom 32-bit number that depends only on the two arguments. */
export function hashPair(first: number, second: number): number {
  let hash = Math.imul(first, 0x9e3779b1) ^ Math.imul(second + 1, 0x85ebca77);
  hash = Math.imul(hash ^ (hash >>> 16), 0xc2b2ae3d);
  hash = Math.imul(hash ^ (hash >>> 13), 0x27d4eb2f);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/** A sequence of writes. The fields describe the next write, and `advance` moves past it. */
export interface Schedule {
  readonly resource: Resource;
  readonly object: number;
  /** One of PodStep; 0 for a lease. */
  readonly step: number;
  advance(): void;
}

/**
 * The writes of a running cluster, which are sent at equal intervals. The sequence depends only on
 * the arguments, never on the store's responses.
 *
 * Pod writes go to a number of lanes in turn. A lane replaces one pod at a time, one step per turn,
 * and then moves to the next of its own pods. No two lanes share a pod.
 */
export class SteadySchedule implements Schedule {
  resource: Resource = Resource.leases;
  object = 0;
  step = 0;
  readonly #pods: number;
  readonly #leaseShare: number;
  readonly #renewalOrder: Uint32Array;
  readonly #lanePods: Uint32Array;
  readonly #laneSteps: Uint8Array;
  #leaseWrites = 0;
  #podWrites = 0;

  constructor(workload: Workload, nodes: number, seed: number) {
    const { leaseWrites, podWrites } = ratesPerSecond(workload, nodes);
    const pods = nodes * workload.podsPerNode;
    const lanes = Math.min(pods, Math.ceil((podWrites * POD_STEP_MS) / 1000));
    this.#pods = pods;
    this.#leaseShare = leaseWrites / (leaseWrites + podWrites);
    this.#renewalOrder = shuffle(nodes, seed);
    this.#lanePods = new Uint32Array(lanes);
    this.#laneSteps = new Uint8Array(lanes);
    for (let lane = 0; lane < lanes; lane++) {
      const ownPods = Math.ceil((pods - lane) / lanes);
      this.#lanePods[lane] = lane + lanes * (hashPair(seed + 1, lane) % ownPods);
      this.#laneSteps[lane] = FIRST_STEPS[lane % FIRST_STEPS.length]!;
    }
    this.advance();
  }

  advance(): void {
    const writes = this.#leaseWrites + this.#podWrites + 1;
    if (this.#leaseWrites + 0.5 <= writes * this.#leaseShare) {
      this.resource = Resource.leases;
      this.object = this.#renewalOrder[this.#leaseWrites++ % this.#renewalOrder.length]!;
      this.step = 0;
      return;
    }
    const lanes = this.#lanePods.length;
    const lane = this.#podWrites++ % lanes;
    this.resource = Resource.pods;
    this.object = this.#lanePods[lane]!;
    this.step = this.#laneSteps[lane]!;
    this.#laneSteps[lane] = (this.step + 1) % WRITES_PER_POD;
    if (this.step !== PodStep.ready) return;
    this.#lanePods[lane] = this.object + lanes < this.#pods ? this.object + lanes : lane;
  }
}

/** Returns the numbers below `count` in a pseudorandom order. */
function shuffle(count: number, seed: number): Uint32Array {
  const order = new Uint32Array(count);
  for (let i = 0; i < count; i++) {
    const other = hashPair(seed, i) % (i + 1);
    order[i] = order[other]!;
    order[other] = i;
  }
  return order;
}
