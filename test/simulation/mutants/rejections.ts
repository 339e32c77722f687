/** Members that reject a kind of request with an error that is sometimes right. The simulators must not accept that. */
import type { Edit } from "../../../src/io/testing/changed-source.ts";
import type { Incident } from "./incidents.ts";

/** Makes a method of a service fail every call with an error of the API. */
function rejecting(file: string, method: string, error: string): Edit {
  return {
    file,
    from: `  ${method}(`,
    to: `  ${method}(...args) { args.at(-1).fail(${api(error)}); }\n  unused(`,
  };
}

/** Returns an expression for an error in a file of `src/server/*`, which may not import it. */
function api(error: string): string {
  return `require("../../api/index.ts").${error}`;
}

const KV = "server/kv/member-kv.ts";
const LEASES = "server/lease/member-leases.ts";
const CLUSTER = "server/membership/member-cluster.ts";

export const REJECT_PUTS = rejecting(KV, "put", "errTimeout");
export const REJECT_READS = rejecting(KV, "range", "errTimeout");

const ROWS: readonly [name: string, focus: string, rule: string, edit: Edit][] = [
  ["every put times out", "calm", "liveness", REJECT_PUTS],
  ["every read times out", "calm", "no-service", REJECT_READS],
  [
    "every put finds the database full",
    "calm",
    "unjustified-error",
    rejecting(KV, "put", "errNoSpace"),
  ],
  ["every transaction times out", "calm", "no-service", rejecting(KV, "txn", "errTimeout")],
  [
    "every delete finds no leader",
    "calm",
    "unjustified-error",
    rejecting(KV, "deleteRange", "errNoLeader"),
  ],
  [
    "every lease grant times out",
    "calm",
    "no-service",
    rejecting(LEASES, "leaseGrant", "errTimeout"),
  ],
  [
    "every lease renewal times out",
    "calm",
    "no-service",
    rejecting(LEASES, "leaseKeepAlive", "errTimeout"),
  ],
  [
    "every renewal reports an expired lease",
    "leases",
    "lease-early",
    { file: LEASES, from: "return this.#leaseRenewer.renewNow(id);", to: "return 0;" },
  ],
  [
    "every watch is rejected",
    "calm",
    "unjustified-error",
    {
      file: "server/watch/watch-session.ts",
      from: "this.#stream.watchers.size >= limits.watchersPerStreamMax",
      to: "true",
    },
  ],
  [
    "every new member finds the cluster unhealthy",
    "membership",
    "no-service",
    rejecting(CLUSTER, "memberAdd", "errUnhealthy"),
  ],
  [
    "no learner is ever ready",
    "membership",
    "no-service",
    rejecting(CLUSTER, "memberPromote", "errLearnerNotReady"),
  ],
  [
    "no user has any permission",
    "users",
    "unjustified-error",
    {
      file: "state/machine/state-machine.ts",
      from: "const refused = refuse(auth, command, () => putNeed(request, lessor));",
      to: `const refused = refuse(auth, command, () => [{ writes: true, key: Uint8Array.of(1), rangeEnd: new Uint8Array(0) }]);`,
    },
  ],
];

export const rejections: readonly Incident[] = ROWS.map(([name, focus, rule, edit], at) => ({
  number: 201 + at,
  name,
  focus,
  rule,
  edits: [edit],
}));
