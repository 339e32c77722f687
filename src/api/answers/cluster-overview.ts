/** Form of the answer of /cluster. */
import * as z from "zod/mini";

const load = {
  requestsPerSecond: z.number(),
  p50Ms: z.number(),
  p99Ms: z.number(),
  diskSyncP99Ms: z.number(),
};
const steps = z.array(z.number());
const loadReport = z
  .strictObject({
    ...load,
    history: z.strictObject({
      stepSeconds: z.number(),
      requestsPerSecond: steps,
      p99Ms: steps,
      diskSyncP99Ms: steps,
    }),
  })
  .check(
    z.describe(
      "Load during the last few seconds. `history` covers the last ten minutes, oldest first.",
    ),
  );

const member = z.strictObject({
  id: z.string(),
  name: z.string().check(z.describe("Empty if the member has never started.")),
  endpoint: z.string(),
  isLeader: z.boolean(),
  isLearner: z.boolean(),
  isReachable: z.boolean(),
  // A member that does not answer has none of these.
  version: z.optional(z.string()),
  uptimeSeconds: z.optional(z.number()),
  appliedIndex: z.optional(z.int()),
  lag: z
    .optional(z.int())
    .check(
      z.describe(
        "Number of log entries by which this member lags behind the most up-to-date member.",
      ),
    ),
  dbBytes: z.optional(z.int()),
  dbInUseBytes: z.optional(z.int()),
  load: z.optional(loadReport),
});

export const clusterOverview = z.strictObject({
  isWell: z
    .boolean()
    .check(z.describe("True if no faults were found. There may still be warnings.")),
  summary: z.string(),
  canFailOver: z
    .optional(z.boolean())
    .check(z.describe("Present if either of two voters can continue alone, using their witness.")),
  findings: z.array(
    z.strictObject({
      check: z.string().check(z.describe("Name of the check of `doctor`, such as archive.")),
      severity: z.enum(["fault", "risk"]),
      text: z.string(),
      remedy: z.string(),
    }),
  ),
  leader: z.nullable(z.string()).check(z.describe("ID of the leader.")),
  ledSeconds: z.nullable(z.number()).check(z.describe("Time since the leader was elected.")),
  members: z.array(member),
  revision: z.int(),
  lastRestore: z
    .optional(z.strictObject({ previousRevision: z.int(), revision: z.int() }))
    .check(z.describe("Revisions before and after the latest restore of the running cluster.")),
  keys: z.int(),
  alarms: z.array(z.strictObject({ name: z.string(), member: z.string() })),
  quotaBytes: z.nullable(z.int()),
  load: loadReport,
  certificates: z.array(
    z.strictObject({ name: z.string(), member: z.string(), expires: z.string() }),
  ),
  archive: z.optional(
    z.strictObject({
      address: z.string(),
      lagSeconds: z
        .nullable(z.number())
        .check(
          z.describe(
            "Age of the oldest write that is not archived yet; null if no leader reports it.",
          ),
        ),
      retentionSeconds: z
        .number()
        .check(z.describe("Retention period of the archive; 0 keeps everything.")),
    }),
  ),
  isAuthEnabled: z.boolean(),
  user: z
    .nullable(z.string())
    .check(z.describe("The user who sent the request, if authentication is enabled.")),
});

export type ClusterOverview = z.output<typeof clusterOverview>;
