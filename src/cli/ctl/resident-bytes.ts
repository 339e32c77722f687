/** Reads the memory use of a member from its metrics. */
import { clusterPage } from "./member-page.ts";
import type { Session } from "./session.ts";

const METRIC = /^process_resident_memory_bytes (\S+)$/m;

/** Asks the first endpoint that responds. Returns 0 if its metrics lack the value. */
export async function residentBytes(session: Session): Promise<number> {
  const { text } = await clusterPage(session, session.endpoints, "/metrics");
  return Number(METRIC.exec(text)?.[1] ?? 0);
}
