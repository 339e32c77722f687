/**
 * Runs each write of the console only once. Browsers resend a request on their own if a reused connection closes before
 * the response, so the console gives each write a random ID, and a duplicate gets the response of the original.
 */
import {
  AppliedWriteError,
  type CallContext,
  errTimeout,
  type RequestPolicy,
} from "../../api/index.ts";
import { base64Text, concatBytes, utf8 } from "../../base/bytes.ts";
import { sizedResponse } from "../fetch/sized-response.ts";
import { isRejection } from "./answers.ts";
import type { MemberView } from "./operation.ts";

/** Maximum number of writes that are remembered. A browser resends at once, so the latest are enough. */
const WRITES_MAX = 256;
/** Maximum size of a response that is kept. The console's writes do not read anything. */
const RESPONSE_BYTES_MAX = 4096;
/** Headers that must be the same in a duplicate. */
const HEADERS = ["x-console-write", "authorization", "if-match", "if-none-match", "accept"];

interface KeptResponse {
  readonly body: Uint8Array;
  readonly status: number;
  readonly headers: Record<string, string>;
}

interface Original {
  readonly authState: number;
  /** Null if the response was too large to keep. */
  readonly kept: Promise<KeptResponse | null>;
}

interface Write {
  readonly request: Request;
  readonly target: string;
  readonly body: Uint8Array;
  readonly context: CallContext;
}

interface Parts {
  readonly policy: RequestPolicy;
  readonly member: Pick<MemberView, "authState">;
}

export class ResentWrites {
  readonly #parts: Parts;
  readonly #originals = new Map<string, Original>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Runs an operation, unless the same caller has already sent the same request with the same ID. */
  async run(write: Write, operate: () => Promise<Response>): Promise<Response> {
    if (!/^[0-9a-f]{32}$/.test(write.request.headers.get("x-console-write") ?? ""))
      return operate();
    const key = await keyOf(write);
    const original = this.#originals.get(key);
    return original ? this.#replay(original, write.context) : this.#runFirst(key, operate);
  }

  async #runFirst(key: string, operate: () => Promise<Response>): Promise<Response> {
    const originals = this.#originals;
    const authState = this.#parts.member.authState();
    const response = operate();
    const kept = response.then(keep);
    originals.set(key, { authState, kept });
    if (originals.size > WRITES_MAX) originals.delete(originals.keys().next().value!);
    try {
      const small = await kept;
      return small === null ? await response : responseOf(small);
    } catch (error) {
      if (isRejection(error)) originals.delete(key);
      throw error;
    }
  }

  /** Reports an unknown outcome if it cannot replay, because the write may have taken effect. */
  async #replay({ authState, kept }: Original, context: CallContext): Promise<Response> {
    const { policy, member } = this.#parts;
    const response = await kept.catch((error: unknown) => {
      // The original may have been canceled with its connection, after it was proposed.
      throw isRejection(error) || error instanceof AppliedWriteError ? error : errTimeout;
    });
    const refused = policy.refuseAnonymous(context);
    if (refused !== null) throw refused;
    // After a change of users or roles, the caller may have lost the permission to see the response.
    if (response === null || member.authState() !== authState) throw errTimeout;
    return responseOf(response);
  }
}

async function keyOf({ request, target, body, context }: Write): Promise<string> {
  const headers = HEADERS.map((name) => request.headers.get(name));
  const head = JSON.stringify([context.peerName, request.method, target, headers]);
  const whole = concatBytes([utf8(head), body]) as Uint8Array<ArrayBuffer>;
  return base64Text(new Uint8Array(await crypto.subtle.digest("SHA-256", whole)));
}

/** Reads a small response. A large or streamed one is left unread. */
async function keep(response: Response): Promise<KeptResponse | null> {
  const { status, headers } = response;
  if (Number(headers.get("content-length") ?? Infinity) > RESPONSE_BYTES_MAX) return null;
  const others = [...headers].filter(([name]) => name !== "content-length");
  const body = new Uint8Array(await response.arrayBuffer());
  return { body, status, headers: Object.fromEntries(others) };
}

function responseOf({ body, status, headers }: KeptResponse): Response {
  return sizedResponse(body, status, headers);
}
