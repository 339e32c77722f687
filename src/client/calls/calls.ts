/** Makes every RPC callable by its name. */
import {
  type EtcdApi,
  type EtcdError,
  RPCS,
  type RpcRow,
  type RpcServices,
} from "../../api/index.ts";
import { type Caller, type OpenStream, rpcOf } from "./caller.ts";
import { MessageQueue } from "./message-queue.ts";
import type { CallOptions } from "./options.ts";

export type Calls = EtcdApi<CallOptions>;

/** Calls of one service. */
export type CallsOf<Service extends keyof RpcServices> = Pick<
  Calls,
  keyof RpcServices[Service] & keyof Calls
>;

/** Returns what is thrown for an error. */
type ErrorOf = (error: unknown, isWrite: boolean, signal?: AbortSignal) => unknown;

class RpcCalls {
  readonly caller: Caller;
  readonly errorOf: ErrorOf;

  constructor(caller: Caller, errorOf: ErrorOf) {
    this.caller = caller;
    this.errorOf = errorOf;
  }

  async unary({ path, isRead }: RpcRow, request: unknown, options?: CallOptions) {
    try {
      return await this.caller.unary(path, request, options);
    } catch (error) {
      throw this.errorOf(error, !isRead, options?.signal);
    }
  }

  async *streamed({ path }: RpcRow, requests: unknown, options?: CallOptions) {
    try {
      yield* await openAnswers(this.caller, path, requests, options);
    } catch (error) {
      throw this.errorOf(error, false, options?.signal);
    }
  }
}

// The methods are made once, because a member makes a client for each request of its HTTP API.
for (const method of RPCS) {
  Object.defineProperty(RpcCalls.prototype, method.handlerKey, {
    value(this: RpcCalls, request: unknown = {}, options?: CallOptions) {
      if (method.serverStream) return this.streamed(method, request, options);
      return this.unary(method, request, options);
    },
  });
}

export function callsOf(caller: Caller, errorOf: ErrorOf = (error) => error): Calls {
  return new RpcCalls(caller, errorOf) as unknown as Calls;
}

/** Opens a call with many answers. Rejects if there is no connection for it. */
export async function openAnswers<Response>(
  caller: Caller,
  path: string,
  requests: unknown,
  options?: CallOptions,
): Promise<AsyncIterable<Response>> {
  const answers = new MessageQueue<Response>();
  const listener = {
    onMessage: (message: Response) => answers.push(message),
    onClose: (error: EtcdError | null) => answers.end(error),
  };
  const stream = await caller.stream(path, listener, options);
  answers.attach(stream);
  if (rpcOf(path).clientStream) sendAll(stream, requests as AsyncIterable<unknown>, answers);
  else {
    stream.send(requests);
    stream.endSending();
  }
  return answers;
}

async function sendAll(
  stream: OpenStream,
  requests: Iterable<unknown> | AsyncIterable<unknown>,
  answers: Pick<MessageQueue<never>, "end">,
): Promise<void> {
  try {
    for await (const request of requests) stream.send(request);
    stream.endSending();
  } catch (error) {
    answers.end(error as EtcdError);
    stream.cancel();
  }
}
