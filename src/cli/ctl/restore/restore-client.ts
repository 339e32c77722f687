/** Sends the HTTP requests of a restore to the cluster, and retries them during a failover. */
import type { SettingsPreview } from "../../../api/index.ts";
import { pause } from "../../../io/index.ts";
import type { ImageSummary, RestorePreview } from "../../../state/machine/index.ts";
import { ExitCode, ExitError } from "../../args/index.ts";
import { memberPage } from "../member-page.ts";
import type { Session } from "../session.ts";

const RETRY_MS = 250;
/** Time for which a request is retried while the cluster is unavailable. */
const PATIENCE_MS = 60_000;

export interface RestoreStatus {
  readonly id: string;
  readonly phase: string;
  readonly doneBytes: number;
  readonly totalBytes: number;
  readonly hasArchive: boolean;
  readonly warnings: readonly string[];
  readonly source?: { readonly revision: number; readonly wallMs: number };
  readonly summary?: ImageSummary;
  /** Release 0.4.0 lists no settings. */
  readonly preview?: RestorePreview & Partial<SettingsPreview>;
  readonly revision?: number;
  readonly error?: string;
}

export class RequestError extends ExitError {
  /** HTTP status; 0 if no member responded. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(ExitCode.error, message);
    this.status = status;
  }
}

export class RestoreClient {
  readonly #session: Session;
  #endpoint = 0;

  constructor(session: Session) {
    this.#session = session;
  }

  /** Tries each endpoint at least once, and then retries for `patienceMs`. Throws RequestError. */
  async request(
    method: string,
    path: string,
    options: { readonly body?: Uint8Array; readonly patienceMs?: number } = {},
  ): Promise<RestoreStatus> {
    const { endpoints, client, context } = this.#session;
    const { body, patienceMs = PATIENCE_MS } = options;
    const untilMs = context.clock.monotonicMs() + patienceMs;
    let hasLoggedIn = false;
    for (let attempts = 1; ; attempts++) {
      const endpoint = endpoints[this.#endpoint % endpoints.length]!;
      const { status, text } = await memberPage(this.#session, endpoint, path, { method, body });
      const response = parseObject(text);
      if (status === 200 && response !== null) return response as unknown as RestoreStatus;
      // A token expires during a long restore, and the restore itself invalidates it.
      if (status === 401 && !hasLoggedIn) {
        hasLoggedIn = true;
        await client.logIn().catch(() => {});
        continue;
      }
      const isTransient = status === 0 || status === 429 || (status >= 502 && status <= 504);
      const mayRetry = attempts < endpoints.length || context.clock.monotonicMs() < untilMs;
      if (!isTransient || !mayRetry) {
        const reason = status === 0 ? text : `HTTP status ${status}`;
        const { error } = response ?? {};
        throw new RequestError(
          status,
          typeof error === "string" ? error : `${endpoint}: ${reason}`,
        );
      }
      this.#endpoint++;
      await pause(context.clock, RETRY_MS);
    }
  }
}

function parseObject(text: string): Record<string, unknown> | null {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" ? (value as Record<string, unknown> | null) : null;
  } catch {
    return null;
  }
}
