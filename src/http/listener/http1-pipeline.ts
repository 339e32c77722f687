/**
 * Starts the pipelined requests of one HTTP/1.1 connection. node:http reports all requests of a read at once. Each
 * starts when the one before it has been answered, so that it sees that one's write. Only a batch of GETs runs
 * together, because node:http drops the remaining responses when the client closes its side. The connection is not
 * read while requests wait.
 */
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { SMALL_ANSWER_BYTES } from "../fetch/fetch-handler.ts";
import type { ByteAccount } from "../http2/index.ts";

const AHEAD_MAX = 64;
/** Approximate memory of a request that has not started. */
const WAITING_BYTES = 2048;

export class Http1Pipeline {
  readonly #socket: Socket;
  readonly #answers: ByteAccount;
  /** Functions that serve the waiting requests, in their order. */
  readonly #waiting = new Map<ServerResponse, () => void>();
  readonly #ahead = new Set<ServerResponse>();
  readonly #isReading: () => boolean;

  /** `isReading` tells whether the connection's latest request that has started is a GET. */
  constructor(socket: Socket, answers: ByteAccount, isReading: () => boolean) {
    this.#isReading = isReading;
    this.#socket = socket;
    this.#answers = answers;
    // node:http resumes the socket after every request.
    socket.on("resume", () => this.#waiting.size > 0 && socket.pause());
    // A client may send writes and leave without their responses. This runs before node:http aborts the requests.
    socket.prependListener("end", () => {
      for (const response of this.#waiting.keys()) {
        if (response.req.method !== "GET") this.#start(response);
      }
    });
  }

  /** If there is no room even to wait, this closes the connection, since an error would have to wait as well. */
  add(response: ServerResponse, serve: () => void): void {
    if (this.#socket.destroyed) return;
    if (!this.#answers.allows(WAITING_BYTES)) {
      this.#answers.onClose!();
      return;
    }
    this.#answers.add(WAITING_BYTES);
    this.#waiting.set(response, serve);
    const onTurn = (): void => {
      response.off("socket", onTurn).off("close", onTurn);
      if (this.#waiting.has(response)) {
        this.#start(response);
        this.#startAhead();
      } else if (this.#ahead.delete(response)) {
        this.#answers.giveBack(SMALL_ANSWER_BYTES);
      }
    };
    response.on("socket", onTurn).on("close", onTurn);
    if (this.#waiting.size === 1) this.#startAhead();
  }

  /** Starts the GETs that follow a GET, and reserves room for small responses. Larger ones are checked later. */
  #startAhead(): void {
    for (const response of this.#waiting.keys()) {
      const isSafe = response.req.method === "GET" && this.#isReading();
      if (!isSafe || this.#ahead.size === AHEAD_MAX || this.#answers.isPressed) {
        this.#socket.pause();
        return;
      }
      this.#start(response);
      this.#ahead.add(response);
      this.#answers.add(SMALL_ANSWER_BYTES);
    }
  }

  #start(response: ServerResponse): void {
    const serve = this.#waiting.get(response)!;
    this.#waiting.delete(response);
    this.#answers.giveBack(WAITING_BYTES);
    if (this.#socket.destroyed) return;
    if (this.#waiting.size === 0) this.#socket.resume();
    serve();
  }
}
