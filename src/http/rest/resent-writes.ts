/**
 * Runs each write of the console only once. Browsers resend a request on their own if a reused connection closes before
 * the response, so the console gives each write a random ID, and a duplicate gets the response of the original.
 */
import { errTimeout } from "../../api/index.ts";
import { concatBytes } from "../../base/bytes.ts";
import { sizedResponse } from "../fetch/sized-response.ts";
import { isRejection } from "./answers.ts";

/** Maximum number of writes that are remembered. A browser resends at once, so the latest are enough. */
const WRITES_MAX = 256;
/** Maximum size of a response. The console's writes do not read anything. */
const RESPONSE_BYTES_MAX = 4096;

interface KeptResponse {
  readonly body: Uint8Array;
  readonly status: number;
  readonly headers: Record<string, string>;
}

export class ResentWrites {
  readonly #responses = new Map<string, Promise<KeptResponse>>();

  /** Runs an operation, unless a request with the same ID has run it. */
  run(request: Request, operate: () => Promise<Response>): Promise<Response> {
    const id = request.headers.get("x-console-write");
    return id !== null && /^[0-9a-f]{32}$/.test(id) ? this.#runOnce(id, operate) : operate();
  }

  async #runOnce(id: string, operate: () => Promise<Response>): Promise<Response> {
    const responses = this.#responses;
    const original = responses.get(id);
    const response = original ?? operate().then(keep);
    responses.set(id, response);
    if (responses.size > WRITES_MAX) responses.delete(responses.keys().next().value!);
    try {
      const { body, status, headers } = await response;
      return sizedResponse(body, status, headers);
    } catch (error) {
      if (isRejection(error)) responses.delete(id);
      // The original may have been canceled with its connection, after it was proposed.
      else if (original !== undefined) throw errTimeout;
      throw error;
    }
  }
}

async function keep({ body, status, headers }: Response): Promise<KeptResponse> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    // The write has taken effect, so its error must not deny that.
    if (bytes > RESPONSE_BYTES_MAX) throw errTimeout;
    chunks.push(chunk);
  }
  const others = [...headers].filter(([name]) => name !== "content-length");
  return { body: concatBytes(chunks), status, headers: Object.fromEntries(others) };
}
