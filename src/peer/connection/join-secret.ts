/**
 * Lets both ends of a peer connection prove that they have a common secret, before the request is processed.
 * A proof covers a new nonce of each side, so it cannot be replayed. The caller sends its proof first, so that
 * a stranger who connects gets nothing to test guesses against.
 */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { concatBytes, EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import type { Clock } from "../../io/index.ts";
import { type Field, NOT_A_MEMBER, parseResponseHead, responseHead } from "../wire/http-head.ts";
import type { DialProblem, PeerSocket } from "./peer-socket.ts";

export interface JoinSecrets {
  readonly secrets: readonly string[];
  /** Whether peers without a common secret are accepted, while a cluster adopts its first one. */
  readonly isOptional: boolean;
}

export const JOIN_SECRETS_MAX = 4;
const NONCE_FIELD = "cairn-nonce";
const PROOF_FIELD = "cairn-proof";
const PROOF_BYTES_MAX = 1024;
const PROOF_TIMEOUT_MS = 10_000;

function newNonce(): string {
  return randomBytes(16).toString("hex");
}

function prove(secret: string, side: "caller" | "receiver", nonces: string): string {
  return createHmac("sha256", secret).update(`cairn ${side} ${nonces}`).digest("hex");
}

function isEqual(given: string, expected: string): boolean {
  const [one, other] = [utf8(given), utf8(expected)];
  return one.length === other.length && timingSafeEqual(one, other);
}

/** The caller's side. It consumes the two interim responses that precede the response to its request. */
export class SecretExchange {
  /** Fields to add to the request. */
  readonly fields: readonly Field[];
  readonly #join: JoinSecrets | undefined;
  readonly #socket: PeerSocket;
  #nonces = newNonce();
  #hasProved = false;
  #isDone: boolean;
  #received: Uint8Array = EMPTY_BYTES;

  constructor(join: JoinSecrets | undefined, socket: PeerSocket) {
    this.#join = join;
    this.#socket = socket;
    this.#isDone = join === undefined;
    this.fields = this.#isDone ? [] : [[NONCE_FIELD, this.#nonces]];
  }

  /** Returns the bytes that belong to the final response, or an error if the peer must not be trusted. */
  receive(chunk: Uint8Array): Uint8Array | DialProblem {
    if (this.#isDone) return chunk;
    const { secrets, isOptional } = this.#join!;
    const received = concatBytes([this.#received, chunk]);
    this.#received = received;
    const head = parseResponseHead(received);
    if (head === null) return EMPTY_BYTES;
    if (typeof head === "string") return { reason: head, cause: "not-a-member" };
    const isInterim = head.status === 100;
    const rest = isInterim ? received.subarray(head.bodyOffset) : received;
    this.#received = EMPTY_BYTES;
    if (isInterim && !this.#hasProved) {
      this.#hasProved = true;
      this.#nonces += ` ${head.headers.get(NONCE_FIELD)}`;
      const proofs = secrets.map((secret) => prove(secret, "caller", this.#nonces));
      this.#socket.write(utf8(`${proofs.join()}\n`));
      return this.receive(rest);
    }
    const proof = head.headers.get(PROOF_FIELD) ?? "";
    this.#isDone =
      isOptional || secrets.some((each) => isEqual(proof, prove(each, "receiver", this.#nonces)));
    if (this.#isDone) return rest;
    if (this.#hasProved) return { reason: "it has a different join secret", cause: "join-secret" };
    // A proxy responds like this while its member is down.
    if (head.status === 502 || head.status === 504)
      return { reason: `HTTP status ${head.status}`, cause: undefined };
    const isForeign = head.status === 404 && !head.headers.has("x-server-from");
    return isForeign
      ? { reason: NOT_A_MEMBER, cause: "not-a-member" }
      : { reason: "it has no join secret", cause: "join-secret" };
  }
}

/** The receiver's side. Calls `done` with whether the caller is accepted, unless the connection ends first. */
export function checkJoinSecret(
  { secrets, isOptional }: JoinSecrets,
  clock: Clock,
  headers: ReadonlyMap<string, string>,
  socket: PeerSocket,
  done: (isAccepted: boolean) => void,
): void {
  socket.on("error", () => socket.destroy());
  if (!headers.has(NONCE_FIELD)) {
    done(isOptional);
    return;
  }
  const nonce = newNonce();
  const nonces = `${headers.get(NONCE_FIELD)} ${nonce}`;
  const timer = clock.setTimer(PROOF_TIMEOUT_MS, () => socket.destroy());
  timer.unref?.();
  let line: string | null = "";
  socket.on("data", (chunk) => {
    if (line === null) return;
    line += Buffer.from(chunk.subarray(0, PROOF_BYTES_MAX)).toString("latin1");
    if (!line.includes("\n") && line.length < PROOF_BYTES_MAX) return;
    const proofs = line.trim().split(",", JOIN_SECRETS_MAX);
    line = null;
    timer.cancel();
    const common = secrets.find((secret) =>
      proofs.some((proof) => isEqual(proof, prove(secret, "caller", nonces))),
    );
    if (common !== undefined) {
      socket.write(
        responseHead("100 Continue", [[PROOF_FIELD, prove(common, "receiver", nonces)]]),
      );
    }
    done(common !== undefined || isOptional);
  });
  socket.write(responseHead("100 Continue", [[NONCE_FIELD, nonce]]));
}
