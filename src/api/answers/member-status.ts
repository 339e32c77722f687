/** Schema of the response of /status. */
import * as z from "zod/mini";
import { PEER_CAUSES } from "../../base/causes.ts";
import { permission } from "./access-overview.ts";

const archiveConflict = z.object({
  kind: z
    .enum(["replaced", "ahead"])
    .check(
      z.describe(
        "`replaced`: another timeline was promoted in place of this member's. " +
          "`ahead`: the archive has a more recent log than this member.",
      ),
    ),
  description: z.string(),
  remedy: z.string(),
});

export type ArchiveConflict = z.output<typeof archiveConflict>;

export const management = z.strictObject({
  size: z
    .nullable(z.int())
    .check(z.describe("Desired number of voters; null until all members are self-managed.")),
  founders: z
    .int()
    .check(z.describe("Number of voters that are listed in this member's --initial-cluster.")),
  activity: z
    .string()
    .check(
      z.describe(
        "What the cluster is doing or waiting for. Empty if the " +
          "cluster is idle, or if this member is not the leader.",
      ),
    ),
  admitsAnyPeer: z
    .optional(z.boolean())
    .check(z.describe("True if peers need neither a certificate nor a join secret.")),
  otherCluster: z
    .optional(z.object({ id: z.string(), member: z.string() }))
    .check(z.describe("Another cluster with the same token that this member has met.")),
  yieldsTo: z
    .optional(z.string())
    .check(z.describe("ID of the cluster because of which this one accepts no writes.")),
  emptyMembers: z
    .array(z.string())
    .check(z.describe("IDs of the members that are running but have no data.")),
  applicants: z
    .optional(z.array(z.object({ name: z.string(), activity: z.string() })))
    .check(z.describe("Processes without data that want to join, and what each is waiting for.")),
  archiveConflict: z
    .nullable(archiveConflict)
    .check(
      z.describe(
        "Set if this member has no leader and its data conflicts with the " +
          "archive; otherwise null. The member must not resume with the conflicting data.",
      ),
    ),
});

export type Management = z.output<typeof management>;

export const peerProblem = z.strictObject({
  memberId: z.string(),
  error: z
    .string()
    .check(z.describe("Why the latest connection failed. Empty for this member itself.")),
  cause: z
    .optional(z.enum(PEER_CAUSES))
    .check(z.describe("The kind of the error, if it is known.")),
  moved: z
    .optional(
      z.object({ registeredUrls: z.array(z.string()), advertisedUrls: z.array(z.string()) }),
    )
    .check(z.describe("Present if the member advertises none of its registered peer URLs.")),
});

export type PeerProblem = z.output<typeof peerProblem>;

export const witnessState = z.strictObject({
  state: z
    .enum(["ready", "held", "waiting", "failed", "inactive"])
    .check(
      z.describe(
        "`ready`: either voter can continue alone. `held`: only the holder can. `waiting`: neither can yet. " +
          "`failed`: this member cannot use the store. `inactive`: it is not one of exactly two voters.",
      ),
    ),
  holder: z
    .optional(z.string())
    .check(z.describe("ID of the only member that is known to have every acknowledged write.")),
  holderName: z.optional(z.string()).check(z.describe("Name of the holder, if it is known.")),
  message: z.optional(z.string()).check(z.describe("The state or its cause. Requires root.")),
});

export type WitnessState = z.output<typeof witnessState>;

export const memberStatus = z.strictObject({
  clusterId: z.string(),
  memberId: z.string(),
  name: z.string(),
  build: z
    .optional(z.literal("aot"))
    .check(z.describe("Present for the experimental executable that is compiled ahead of time.")),
  hasLeader: z.boolean(),
  isCutOff: z
    .boolean()
    .check(z.describe("Whether this member knows the leader but has no connection to it.")),
  isCatchingUp: z
    .optional(z.boolean())
    .check(z.describe("Present while a starting member catches up, and serves no keys.")),
  isLearner: z.boolean(),
  voters: z.int(),
  connectedVoters: z
    .int()
    .check(z.describe("Number of voters that this member can reach, including itself.")),
  alarms: z.array(z.string()).check(z.describe("Types of the active alarms, such as NOSPACE.")),
  isMemoryFull: z.boolean(),
  isDiskFull: z
    .optional(z.boolean())
    .check(z.describe("Whether this member, or every quorum, lacks disk space. Requires a login.")),
  isDiskStalled: z.boolean(),
  awaitsRestore: z
    .optional(z.boolean())
    .check(z.describe("Whether no keys are served because of --await-restore. Requires a login.")),
  management: z.optional(management).check(z.describe("Present with --self-managed.")),
  witness: z.optional(witnessState).check(z.describe("Present with --witness.")),
  user: z.nullable(z.string()).check(z.describe("Authenticated user who sent the request.")),
  isRoot: z
    .boolean()
    .check(z.describe("True if the user has the root role or if authentication is disabled.")),
  archive: z.optional(z.string()).check(z.describe("Address of the archive. Requires root.")),
  isConsoleWritable: z.optional(z.boolean()).check(z.describe("Whether --console is `write`.")),
  isLoadHidden: z
    .optional(z.boolean())
    .check(z.describe("Present if /debug/top rejects this caller, who is remote and anonymous.")),
  permissions: z
    .optional(z.array(permission))
    .check(
      z.describe(
        "Merged ranges that a user without the root role may read and write. Omitted if there are very many.",
      ),
    ),
  peerProblems: z
    .array(peerProblem)
    .check(
      z.describe(
        "Members that cannot be reached at their peer URLs. Requires a login, like `otherMembers`.",
      ),
    ),
  endpoint: z
    .optional(z.string())
    .check(z.describe("First client URL that this member advertises. Requires a login.")),
  otherMembers: z
    .array(z.strictObject({ name: z.string(), endpoint: z.string() }))
    .check(z.describe("Empty for anonymous requests while authentication is enabled.")),
});

export type MemberStatus = z.output<typeof memberStatus>;
