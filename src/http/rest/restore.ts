/** Restores the running cluster in steps: begin, upload, read the preview, and commit or abandon. */

import * as z from "zod/mini";
import { restoreStatus } from "../../api/answers/restore-status.ts";
import {
  RESTORE_CHUNK_BYTES_MAX,
  RESTORE_ID,
  RESTORE_PHASES,
  type RestoreAction,
} from "../../api/index.ts";
import { utf8Text } from "../../base/bytes.ts";
import { jsonAnswer, Refusal } from "./answers.ts";
import {
  type Call,
  flag,
  type Operation,
  operation,
  optional,
  revision as wholeNumber,
} from "./operation.ts";

const described = {
  path: "/restore/{name}",
  answers: {
    200: "The status of the restore. `preview` is present from the phase `ready` on.",
    403: "Authentication is enabled, and the user does not have the root role.",
    404: "There is no restore with this ID.",
    503: "The cluster has no leader, or the member that began the restore is unreachable.",
  },
  result: z.strictObject({ ...restoreStatus.shape, phase: z.enum(RESTORE_PHASES) }),
} as const;

export const restoreOperations: readonly Operation[] = [
  operation({
    ...described,
    method: "POST",
    path: "/restore",
    summary: "Prepare a restore of the cluster",
    query: z.strictObject({
      size: optional(wholeNumber, "Size in bytes of a database file that will be uploaded."),
      time: optional(wholeNumber, "Time in the cluster's archive, in milliseconds since 1970."),
      revision: optional(wholeNumber, "Revision in the cluster's archive."),
      "keep-leases": optional(flag, "Restore the leases and their keys."),
      "dry-run": optional(
        flag,
        "Only prepare the preview, and fail if another restore is pending.",
      ),
    }),
    run(call) {
      const { size, time, revision } = call.query;
      const given = [size, time, revision].filter((value) => value !== undefined);
      if (given.length !== 1 || given[0] === 0) {
        throw new Refusal(400, "exactly one of size, time and revision must be given, and not 0");
      }
      const moment = time === undefined ? { revision: revision! } : { wallMs: time };
      const source = size === undefined ? moment : { sizeBytes: size };
      const keepLeases = call.query["keep-leases"] !== undefined;
      const isDryRun = call.query["dry-run"] !== undefined;
      return respond(call, { action: "begin", source, keepLeases, isDryRun });
    },
  }),
  operation({
    ...described,
    method: "GET",
    summary: "Get the progress and the preview of a restore",
    query: z.strictObject({}),
    run: (call) => respond(call, { action: "status", id: restoreId(call) }),
  }),
  operation({
    ...described,
    method: "PUT",
    summary: "Upload the next chunk of the database to restore",
    query: z.strictObject({
      offset: wholeNumber.check(z.describe("Position of the chunk in the file.")),
      "min-revision": optional(
        wholeNumber,
        "With the last chunk, the min-revision of the commit, which saves building the database again.",
      ),
    }),
    body: "bytes",
    run(call) {
      const { body: chunk, query } = call;
      if (chunk.length > RESTORE_CHUNK_BYTES_MAX) {
        throw new Refusal(413, `a chunk may have at most ${RESTORE_CHUNK_BYTES_MAX} bytes`);
      }
      const { offset, "min-revision": minRevision = 0 } = query;
      return respond(call, { action: "upload", id: restoreId(call), offset, chunk, minRevision });
    },
  }),
  operation({
    ...described,
    method: "POST",
    id: "commitRestore",
    summary: "Commit a prepared restore",
    query: z.strictObject({
      "with-users": optional(flag, "Restore the users and roles, too."),
      "min-revision": optional(wholeNumber, "Raise the revision to at least this value."),
    }),
    run(call) {
      const withUsers = call.query["with-users"] !== undefined;
      const minRevision = call.query["min-revision"] ?? 0;
      return respond(call, { action: "commit", id: restoreId(call), withUsers, minRevision });
    },
  }),
  operation({
    ...described,
    method: "DELETE",
    summary: "Abandon a restore",
    query: z.strictObject({}),
    run: (call) => respond(call, { action: "abandon", id: restoreId(call) }),
  }),
];

function restoreId({ name }: Call): string {
  const id = utf8Text(name);
  if (!RESTORE_ID.test(id)) throw new Refusal(404, "there is no such restore");
  return id;
}

async function respond({ member, caller }: Call, request: RestoreAction): Promise<Response> {
  return jsonAnswer(await member.restore(caller, request));
}
