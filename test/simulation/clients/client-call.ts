/** One call of a simulated client. The client may give up; the member may die before it answers. */
import {
  type CallContext,
  type EtcdError,
  plainMessage,
  type UnaryCall,
} from "../../../src/api/index.ts";

/** Of clients whose certificate names them root: they may do everything, whether authentication is on or not. */
export const CLIENT_CONTEXT: CallContext = {
  token: null,
  requireLeader: false,
  clientApiVersion: "3.7",
  peerName: "root",
  viaGateway: false,
  peerAddress: "simulation",
  deadlineMs: Number.POSITIVE_INFINITY,
  span: null,
};

export class ClientCall implements UnaryCall<object> {
  readonly context: CallContext;
  aborted = false;
  #isAnswered = false;
  #onAbort: () => void = () => {};
  readonly #done: (response: object | null, error: EtcdError | null) => void;

  constructor(
    done: (response: object | null, error: EtcdError | null) => void,
    context = CLIENT_CONTEXT,
  ) {
    this.#done = done;
    this.context = context;
  }

  succeed(response: object): void {
    this.#answer(plainMessage(response), null);
  }

  fail(error: EtcdError): void {
    this.#answer(null, error);
  }

  onAbort(listener: () => void): void {
    this.#onAbort = listener;
  }

  /** In the member's process: nobody waits any more. */
  abort(): void {
    if (this.#isAnswered || this.aborted) return;
    this.aborted = true;
    this.#onAbort();
  }

  #answer(response: object | null, error: EtcdError | null): void {
    if (this.#isAnswered) throw new Error("a call was answered twice");
    this.#isAnswered = true;
    if (!this.aborted) this.#done(response, error);
  }
}
