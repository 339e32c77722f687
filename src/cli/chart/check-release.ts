/** The hook of `helm test`. It adds the problems that only Kubernetes knows of to the doctor's report. */
import { majorityOf } from "../../base/majority.ts";
import { hasRevision, schedulingError } from "./member-pods.ts";
import { type Hook, rejection } from "./release.ts";

export async function checkRelease(hook: Hook): Promise<void> {
  const { name, size } = hook.release;
  const pods = (await hook.kubernetes.pods(name)).filter((pod) => pod !== null);
  const statefulSet = await hook.kubernetes.get("statefulsets", name);
  const problems = pods.flatMap((pod) => schedulingError(pod) ?? []);
  for (const pod of pods) {
    if (hasRevision(pod, statefulSet?.status.updateRevision)) continue;
    problems.push(
      `${pod.metadata.name} is outdated. To replace it, run helm upgrade with its hooks.`,
    );
  }
  for (const [node, members] of Map.groupBy(pods, ({ spec }) => spec.nodeName)) {
    if (node === undefined || size === 1 || members.length < majorityOf(size)) continue;
    const names = members.map(({ metadata }) => metadata.name).join(", ");
    const text = `the node ${node} has a quorum (${names}), so its failure would stop the cluster.`;
    // An installation on a single node has no better placement.
    if (members.length === size) hook.log(`Warning: ${text}`);
    else problems.push(`${text} Delete one of these pods once another node can run it.`);
  }
  await hook.ctl("doctor").catch((error: Error) => problems.push(error.message));
  if (problems.length > 0) throw rejection(problems.join("\n"));
}
