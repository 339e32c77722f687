/**
 * Writes the audit lines of restores, which no filter removes. A commit is answered before its restore is applied, so
 * the outcome has a line of its own. Every member writes that line, because the one with the request may have failed.
 */
import {
  type CallContext,
  EtcdError,
  type RestoreAction,
  type RestoreStatus,
} from "../../api/index.ts";
import { logTime } from "../../base/log-time.ts";
import type { LastRestore } from "../../database/index.ts";
import type { Clock } from "../../io/index.ts";
import type { RestoreRequest } from "../../state/machine/index.ts";
import { fieldsText } from "../methods/audit-subjects.ts";
import { newRevisionFields } from "./audit-effects.ts";
import type { AuditWriter } from "./audit-writer.ts";

const METHODS: Partial<Record<RestoreAction["action"], string>> = {
  begin: "RestoreBegin",
  commit: "RestoreCommit",
  abandon: "RestoreAbandon",
};

/** The latest date that can be formatted, in milliseconds since 1970. */
const WALL_MS_MAX = 253_402_300_799_000;

export class RestoreAudit {
  readonly #writer: AuditWriter;
  readonly #clock: Clock;
  readonly #callerFields: (context: CallContext) => string;
  /** The latest restore that a client has committed through this member. */
  #committed: { id: string; caller: string; source: string; startMs: number } | null = null;

  constructor(writer: AuditWriter, clock: Clock, callerFields: (context: CallContext) => string) {
    this.#writer = writer;
    this.#clock = clock;
    this.#callerFields = callerFields;
  }

  /** Serves a request with `serve`, and logs it unless it only uploads or reads the status. */
  async request(
    context: CallContext,
    request: RestoreAction,
    serve: () => Promise<RestoreStatus>,
  ): Promise<RestoreStatus> {
    const method = METHODS[request.action];
    if (method === undefined) return serve();
    const caller = this.#callerFields(context);
    const beginning = `"${method}"${caller}${requestFields(request)}`;
    const startMs = this.#clock.monotonicMs();
    try {
      const status = await serve();
      const { id, summary } = status;
      let fields = request.action === "begin" ? fieldsText({ restore: id }) : "";
      if (request.action === "commit" && summary !== undefined) {
        const source = sourceFields(status);
        fields = `${source},"source_revision":${summary.sourceRevision}`;
        if (this.#committed?.id !== id) this.#committed = { id, caller, source, startMs };
      }
      this.#writer.add(beginning + fields, startMs, 0, null);
      return status;
    } catch (error) {
      if (error instanceof EtcdError) this.#writer.add(beginning, startMs, 0, error);
      throw error;
    }
  }

  applied({ id, sourceRevision, withUsers }: RestoreRequest, { revision }: LastRestore): void {
    const own = this.#committed?.id === id ? this.#committed : undefined;
    const { caller = `,"user":"","address":""`, source = "", startMs } = own ?? {};
    const subject = fieldsText({ restore: id, "with-users": String(withUsers) });
    const effect = `${source},"source_revision":${sourceRevision}${newRevisionFields(revision)}`;
    const fields = `"Restore"${caller}${subject}${effect}`;
    this.#writer.add(fields, startMs ?? this.#clock.monotonicMs(), revision, null);
    this.#writer.flush();
  }
}

function requestFields(request: RestoreAction): string {
  if (request.action === "commit") {
    return fieldsText({ restore: request.id, "with-users": String(request.withUsers) });
  }
  if (request.action !== "begin") return fieldsText({ restore: request.id });
  const { source, isDryRun } = request;
  const dryRun = isDryRun ? `,"dry_run":true` : "";
  if ("sizeBytes" in source)
    return `,"source":"upload","source_bytes":${source.sizeBytes}${dryRun}`;
  if ("wallMs" in source) return archiveFields(source.wallMs) + dryRun;
  return `,"source":"archive","source_revision":${source.revision}${dryRun}`;
}

function sourceFields({ source }: RestoreStatus): string {
  return source === undefined ? `,"source":"upload"` : archiveFields(source.wallMs);
}

function archiveFields(wallMs: number): string {
  return `,"source":"archive","source_time":"${logTime(Math.min(wallMs, WALL_MS_MAX))}"`;
}
