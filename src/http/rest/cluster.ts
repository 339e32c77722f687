/** How the cluster is: in one sentence, with what is wrong and the commands that mend it, then in numbers. */
import * as z from "zod/mini";
import { clusterOverview, memberStatus } from "../../api/answers/index.ts";
import { EtcdError } from "../../api/index.ts";
import { jsonAnswer } from "./answers.ts";
import { operation } from "./operation.ts";

export const clusterOperation = operation({
  method: "GET",
  path: "/cluster",
  summary: "See how the cluster is",
  query: z.strictObject({}),
  answers: {
    200: "How it is, and what mends what is wrong.",
    403: "While authentication is on, this is for root.",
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
  summary: "See which member this is, and whether it can serve requests",
  query: z.strictObject({}),
  answers: { 200: "The member's own view. It requires neither a login nor a quorum." },
  result: memberStatus,
  run: async ({ caller, member }) => jsonAnswer(member.readStatus(caller)),
});
