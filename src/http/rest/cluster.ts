/** How the cluster is: in one sentence, with what is wrong and the commands that mend it, then in numbers. */
import * as z from "zod/mini";
import { clusterOverview, memberStatus } from "../../api/answers/index.ts";
import { EtcdError } from "../../api/index.ts";
import { ownPermissions } from "./access.ts";
import { jsonAnswer } from "./answers.ts";
import { operation } from "./operation.ts";

export const clusterOperation = operation({
  method: "GET",
  path: "/cluster",
  summary: "Get the health of the cluster",
  query: z.strictObject({}),
  answers: {
    200: "The state of the cluster and its members, with a remedy for each problem found.",
    403: "Authentication is enabled, and the user does not have the root role.",
  },
  result: clusterOverview,
  async run({ caller, member: { readCluster } }) {
    const overview = await readCluster(caller);
    if (overview instanceof EtcdError) throw overview;
    return jsonAnswer(overview);
  },
});

export const statusOperation = operation({
  method: "GET",
  path: "/status",
  summary: "Get the identity and status of this member",
  query: z.strictObject({}),
  answers: {
    200: "The status as this member sees it. The request needs neither authentication nor a quorum.",
  },
  result: memberStatus,
  async run(call) {
    const status = call.member.readStatus(call.caller);
    const permissions =
      status.isCatchingUp || status.user === null ? undefined : ownPermissions(call);
    return jsonAnswer({ ...status, permissions });
  },
});
