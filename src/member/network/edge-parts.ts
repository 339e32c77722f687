import type { RootLogger } from "../../io/bun/log/index.ts";
import type { Clock } from "../../io/index.ts";
import type { PeerTransport } from "../../peer/index.ts";
import type { MemberEdge } from "../../server/index.ts";
import type { Config } from "../settings/flag-table.ts";
import type { Tracing } from "../tracing/index.ts";
import type { MemberCertificates } from "./prepare-tls.ts";

/** Parts of a member from which its answers to clients are made. */
export interface EdgeParts {
  readonly config: Config;
  readonly member: MemberEdge;
  readonly transport: PeerTransport;
  readonly certificates: MemberCertificates;
  readonly clock: Clock;
  readonly log: RootLogger;
  /** Shown at /debug/vars; contains no passwords. */
  readonly commandLine: readonly string[];
  /** See `Policy`. */
  readonly rejectsForeignPages?: boolean;
  /** Whether the process has --force-new-cluster. In `config`, a recovery sets it too, and a restart clears it. */
  readonly hasForceFlag?: boolean;
  readonly tracing: Tracing | null;
}
