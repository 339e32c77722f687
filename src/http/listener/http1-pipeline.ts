/**
 * Starts the pipelined requests of one HTTP/1.1 connection. node:http reports all requests of a read at once. As in
 * Go, each starts when the one before it has been answered, so that it sees that one's write. The connection is not
 * read while requests wait.
 */
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { ByteAccount } from "../http2/index.ts";

/** Approximate memory of a request that has not started. */
const WAITING_BYTES = 2048;

export class Http1Pipeline {
  readonly #socket: Socket;
  readonly #answers: ByteAccount;
  /** Functions that serve the waiting requests, in their order. */
  readonly #waiting = new Map<ServerResponse, () => void>();

  constructor(socket: Socket, answers: ByteAccount) {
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
      if (this.#waiting.has(response)) this.#start(response);
    };
    response.on("socket", onTurn).on("close", onTurn);
    this.#socket.pause();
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
