// Every difference from the real etcd 3.5 that is kept on purpose. A difference that is not in this
// table fails the differential test. divergence-document.ts writes the manual's page from it.

import { authDivergences } from "./auth-divergences.ts";
import { clusterDivergences } from "./cluster-divergences.ts";
import { fileDivergences } from "./file-divergences.ts";
import { orderOf } from "./http-client.ts";
import { limitDivergences } from "./limit-divergences.ts";
import { newerDivergences } from "./newer-divergences.ts";
import { isObject, type Json, type JsonObject, jsonLineOf, okIn, without } from "./plain.ts";
import { settingDivergences } from "./setting-divergences.ts";
import { tlsDivergences } from "./tls-divergences.ts";
import type { Step } from "./trace.ts";
import { wireDivergences } from "./wire-divergences.ts";

/** Sections of the generated page in their order: title, and heads of the columns for etcd and cairn. */
export const SECTIONS = {
  running: ["Storage and backups", "etcd 3.7", "cairn"],
  clusters: ["Clusters", "etcd 3.7", "cairn"],
  keys: ["Keys and watches", "etcd 3.7", "cairn"],
  users: ["Users and tokens", "etcd 3.7", "cairn"],
  tls: ["Certificates", "etcd 3.7", "cairn"],
  settings: ["Settings", "etcd 3.7", "cairn"],
  tools: ["Command-line tools", "etcd 3.7", "cairn"],
  limits: ["Limits", "etcd 3.7", "cairn"],
  newer: ["Changes that later versions of etcd also made", "etcd 3.5", "etcd 3.7 and cairn"],
  latest: ["HTTP, logs and older interfaces", "etcd 3.7", "cairn"],
  failures: ["Bugs and restrictions that only etcd has", "etcd 3.7", "cairn"],
  details: ["Minor differences", "etcd 3.5", "cairn"],
} as const;

export interface Divergence {
  /** Name by which test cases refer to the difference. */
  readonly id: string;
  readonly section: keyof typeof SECTIONS;
  /** First cell of the row in the document. The next two say what etcd and cairn do. */
  readonly topic: string;
  readonly etcd: string;
  /** Includes the reason if readers would ask for it. */
  readonly cairn: string;
  /** Turns what etcd answered into what cairn must answer; absent when no step of a case shows it. */
  readonly expect?: (step: Step, cairn: Step) => Json | undefined;
}

export const divergences: readonly Divergence[] = [
  {
    id: "quota-counts-live-bytes",
    section: "running",
    topic: "Quota",
    etcd: "Limits the database file's size, which only defragmentation reduces",
    cairn:
      "Limits the bytes in use, so deleting and compacting frees space. `etcd_mvcc_db_total_size_in_bytes` " +
      "reports them too. The file's size is in `cairn_database_file_bytes`, and in `dbSize` of Status",
  },
  {
    id: "no-space-before-apply-only",
    section: "failures",
    topic: "The error `database space exceeded`",
    etcd: "May be returned even though the write was applied",
    cairn: "Always means that the write was not applied",
  },
  {
    id: "defragment-while-serving",
    section: "running",
    topic: "Defragmentation",
    etcd: "Blocks the member",
    cairn: "Does not block it",
  },
  {
    id: "corruption-check-majority",
    section: "details",
    topic: "Periodic corruption check",
    etcd: "Reports the first follower that differs from the leader",
    cairn:
      "Reports every member that differs from the majority, even the leader. If no majority agrees, it " +
      "compares with the leader",
  },
  {
    id: "put-after-open-delete",
    section: "failures",
    topic: "A transaction that deletes `[key, \\0)` and then puts one of the deleted keys",
    etcd: "May lose the put in a compaction, or crash the member at every start",
    cairn:
      "Keeps the put. If the put has `ignore_value` or `ignore_lease`, the transaction fails with " +
      "`etcdserver: key not found`",
  },
  {
    id: "watch-catch-up-batches",
    section: "keys",
    topic: "Watches that start at an old revision",
    etcd: "A response contains up to 1,000 revisions with matching events",
    cairn:
      "Responses are smaller and more numerous. Each is limited to 1,000 revisions (matching or not), 2,048" +
      " changes and about 4 MiB. Its header names the last revision covered, so a client can resume from " +
      "there",
  },
  {
    id: "watch-merged-revisions",
    section: "details",
    topic: "Writes that outpace their delivery to many watchers",
    etcd: "One response per revision, until a watcher falls behind",
    cairn: "A response may contain several revisions",
  },
  {
    id: "watch-large-revision",
    section: "keys",
    topic: "A revision with thousands of events, or more than 4 MiB of them",
    etcd: "Is held in memory",
    cairn: "Is [streamed from disk](#large-revisions) as the client reads it",
  },
  {
    id: "lock-outlasts-its-token",
    section: "failures",
    topic: "Lock or Campaign, if the caller's token becomes invalid while it waits",
    etcd: "Fails, but its key stays in the queue and holds the lock",
    cairn: "Keeps waiting, and leaves the queue if the user has lost the permission",
  },
  {
    id: "lock-keeps-first-key",
    section: "failures",
    topic: "Lock or Campaign, if the call is canceled just as its turn comes",
    etcd: "May delete the key, although a retry with the same lease has acquired the lock",
    cairn: "Keeps the key, as if the response had been lost",
  },
  {
    id: "campaign-checks-its-key",
    section: "keys",
    topic: "Campaign, if the candidate's lease expires or its key is deleted while it waits",
    etcd: "Succeeds once the older candidates are gone, although another candidate may be the leader",
    cairn: "Fails with `election: session is expired`, like Lock",
  },
  {
    id: "client-port-before-ready",
    section: "clusters",
    topic: "Connections to a member that is not ready, such as one waiting for a quorum",
    etcd: "Are accepted, and wait",
    cairn:
      "Are refused for 3 seconds, or with `--socket-reuse-port` until it is ready. Later ones wait for up to 10 seconds, " +
      "but a member that is catching up turns gRPC away",
  },
  {
    id: "api-level",
    section: "newer",
    topic: "Version in Status, `/version` and metrics",
    etcd: "3.5.x",
    cairn: "3.7.x. cairn's own version is in the field `cairn` of `/version`",
    expect: expectLevel,
  },
  {
    id: "status-fields",
    section: "newer",
    topic: "Status",
    etcd: "",
    cairn: "Also has `storageVersion`, `dbSizeQuota` and `downgradeInfo`",
    expect: expectStatusFields,
  },
  {
    id: "range-stream",
    section: "newer",
    topic: "`KV.RangeStream`",
    etcd: "Not available",
    cairn:
      "Streams the response of Range in parts, over gRPC only. " +
      "A compaction past its revision can end the stream with `required revision has been compacted`",
  },
  {
    id: "keys-only-lease",
    section: "newer",
    topic: "Lease IDs in a range with `keys_only`",
    etcd: "Included",
    cairn: "Omitted, unless the range is sorted by value",
    expect: expectKeysOnly,
  },
  {
    id: "empty-range-end",
    section: "newer",
    topic: "A `range_end` that is present but empty",
    etcd: "Selects all keys from `key` onward",
    cairn: "Selects a single key, as if there were no `range_end`",
  },
  {
    id: "invalid-sort-option",
    section: "newer",
    topic: "Unknown `sort_order` or `sort_target`",
    etcd: "Sorts in ascending order, or crashes",
    cairn: "Fails with `etcdserver: invalid sort option`",
  },
  {
    id: "member-update-learner",
    section: "newer",
    topic: "MemberUpdate of a learner",
    etcd: "Shows the member as a voter",
    cairn: "The member remains a learner",
    expect: expectStillLearner,
  },
  {
    id: "hash-after-compaction-at-0",
    section: "details",
    topic: "HashKV after a compaction at revision 0",
    etcd: "Hashes no data, so corrupt members appear equal",
    cairn: "Hashes the current revision",
  },
  {
    id: "hash-where-nothing-lives",
    section: "details",
    topic: "HashKV after a compaction, if no keys exist at the requested revision",
    etcd: "Includes compacted rows that the member has not removed yet, so identical members appear different",
    cairn: "Excludes those rows, as it does at every other revision",
  },
  ...clusterDivergences,
  ...authDivergences,
  ...tlsDivergences,
  ...settingDivergences,
  ...limitDivergences,
  ...fileDivergences,
  ...newerDivergences,
  ...wireDivergences,
];

const versionPattern = /^3\.7\.\d+$/;
const statusCalls = new Set(["Maintenance/Status", "POST /v3/maintenance/status"]);

/** etcd's 3.5 becomes the 3.7 that cairn says, if it says one. */
function expectLevel(step: Step, cairn: Step): Json | undefined {
  if (statusCalls.has(step.call)) {
    const said = fieldsOf(cairn.answer)?.version;
    const version = versionPattern.test(String(said)) ? said! : "3.7.x";
    return withFields(step.answer, (fields) => ({ ...fields, version }));
  }
  if (step.call !== "GET /version") return undefined;
  const seen = fieldsOf(cairn.answer);
  const etcdserver = versionPattern.test(String(seen?.etcdserver)) ? seen!.etcdserver! : "3.7.x";
  const own = typeof seen?.cairn === "string" ? seen.cairn : "a version";
  const version = { etcdserver, etcdcluster: "3.7.0", storage: "3.7.0", cairn: own };
  return withFields(step.answer, () => version);
}

function expectStatusFields(step: Step): Json | undefined {
  if (!statusCalls.has(step.call)) return undefined;
  const added = { storageVersion: "3.7.0", dbSizeQuota: "2147483648", downgradeInfo: {} };
  return withFields(step.answer, (fields) => ({ ...fields, ...added }));
}

/** The fields of a good answer, over gRPC or JSON. */
function fieldsOf(answer: Json): JsonObject | null {
  return okIn(answer) ?? jsonLineOf(answer);
}

/** The same answer with other fields; the order of a JSON body follows them. */
function withFields(answer: Json, change: (fields: JsonObject) => JsonObject): Json | undefined {
  const ok = okIn(answer);
  if (ok !== null) return { ok: change(ok) };
  const line = jsonLineOf(answer);
  if (line === null) return undefined;
  const value = change(line);
  const body = (answer as JsonObject).body as JsonObject;
  return { ...(answer as JsonObject), body: { ...body, json: [{ value, order: orderOf(value) }] } };
}

function expectStillLearner(step: Step, cairn: Step): Json | undefined {
  if (step.call !== "Cluster/MemberUpdate") return undefined;
  const ID = (step.request as JsonObject).ID;
  const learners = membersOf(cairn.answer).filter((each) => each.isLearner === true);
  if (!learners.some((each) => each.ID === ID)) return undefined;
  const members = membersOf(step.answer).map((each) =>
    each.ID === ID ? { ...each, isLearner: true } : each,
  );
  return { ok: { ...((step.answer as JsonObject).ok as JsonObject), members } };
}

function membersOf(answer: Json): JsonObject[] {
  const response = (answer as JsonObject).ok as JsonObject | undefined;
  return (response?.members ?? []) as JsonObject[];
}

/** Follows a request and its answer down to the ranges in nested txns. */
function expectKeysOnly(step: Step): Json | undefined {
  const ok = okIn(step.answer);
  if (ok === null || !isObject(step.request)) return undefined;
  if (step.call === "KV/Range") return { ok: withoutLeases(step.request, ok) };
  if (step.call === "KV/Txn") return { ok: txnWithoutLeases(step.request, ok) };
  return undefined;
}

function withoutLeases(request: JsonObject, answer: JsonObject): JsonObject {
  if (request.keys_only !== true || request.sort_target === "VALUE") return answer;
  if (!Array.isArray(answer.kvs)) return answer;
  return { ...answer, kvs: answer.kvs.map((pair) => without(pair as JsonObject, "lease")) };
}

function txnWithoutLeases(request: JsonObject, answer: JsonObject): JsonObject {
  if (!Array.isArray(answer.responses)) return answer;
  const branch = answer.succeeded === true ? request.success : request.failure;
  const responses = answer.responses.map((response, index) => {
    const operation = Array.isArray(branch) ? branch[index] : undefined;
    if (!isObject(response) || !isObject(operation)) return response;
    const { response_range, response_txn } = response;
    if (isObject(response_range) && isObject(operation.request_range)) {
      return { response_range: withoutLeases(operation.request_range, response_range) };
    }
    if (isObject(response_txn) && isObject(operation.request_txn)) {
      return { response_txn: txnWithoutLeases(operation.request_txn, response_txn) };
    }
    return response;
  });
  return { ...answer, responses };
}

/** A case that names a divergence which is not in the table is itself wrong. */
export function requireDivergence(id: string): void {
  if (!divergences.some((each) => each.id === id)) throw new Error(`no divergence ${id}`);
}

/** What cairn must answer where etcd answered `step`. */
export function expectedOf(step: Step, cairn: Step): Json {
  let answer = step.answer;
  for (const divergence of divergences) {
    const changed = divergence.expect?.({ ...step, answer }, cairn);
    if (changed !== undefined) answer = changed;
  }
  return answer;
}
