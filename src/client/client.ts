/**
 * A client of a cluster. Made by command lines, benchmarks and tests; everything it needs from outside comes in
 * by its options. `close` ends all calls.
 */
import { authenticate } from "./calls/authenticate.ts";
import type { ClientMethod, OpenStream, StreamListener } from "./calls/caller.ts";
import type { CallOptions, ClientOptions } from "./calls/options.ts";
import { RetriedStream } from "./calls/retried-stream.ts";
import { EtcdClient } from "./etcd-client.ts";
import { SocketCaller } from "./grpc/socket-caller.ts";
import { WatchClient } from "./watch/watch.ts";

export class Client extends EtcdClient {
  readonly options: ClientOptions;
  readonly watch: WatchClient;
  readonly #caller: SocketCaller;
  readonly #logInCaller: SocketCaller | null;

  constructor(options: ClientOptions) {
    const caller = new SocketCaller(options);
    super(caller);
    this.options = options;
    this.#caller = caller;
    this.watch = this.watchWith(null);
    const hasUser = options.user !== undefined;
    const logIn = hasUser
      ? new SocketCaller({
          ...options,
          user: undefined,
          token: undefined,
          onConnectionChange: undefined,
        })
      : null;
    this.#logInCaller = logIn;
    if (logIn !== null) caller.setLogIn(() => authenticate(logIn, options));
  }

  /** Logs in when a user is set; to be awaited before the first call. Does nothing while authentication is off. */
  async logIn(): Promise<void> {
    if (this.#logInCaller !== null) {
      this.#caller.setToken(await authenticate(this.#logInCaller, this.options));
    }
  }

  /** Replaces a token that a member has rejected, if the client has a user. Concurrent calls share one login. */
  renewToken(rejected: string | null): Promise<void> {
    return this.#caller.renewToken(rejected);
  }

  override stream(
    path: string,
    listener: StreamListener,
    options: CallOptions = {},
  ): Promise<OpenStream> {
    if (options.isRetried) return super.stream(path, listener, options);
    return new RetriedStream(this.#caller, path, listener, options).open();
  }

  /** Token that goes with every call; null while nobody is logged in. */
  get token(): string | null {
    return this.#caller.token;
  }

  /** A call of a service that is not etcd's. */
  callMethod<Response>(
    method: ClientMethod,
    request: unknown,
    options?: CallOptions,
  ): Promise<Response> {
    return this.#caller.callMethod(method, request, options);
  }

  /** Speaks with these members from now on. */
  setEndpoints(names: readonly string[]): void {
    this.#caller.setEndpoints(names);
    this.#logInCaller?.setEndpoints(names);
  }

  /** A client of the same cluster that speaks with one member only. */
  only(endpoint: string): Client {
    const options = { ...this.options, endpoints: [endpoint] };
    const isAnonymous = options.withholdsCredentials?.(endpoint);
    return new Client(isAnonymous ? { ...options, user: undefined, token: undefined } : options);
  }

  /** Opens watches in the name of the token's owner; close them apart from the client. */
  watchWith(token: string | null, isForEtcdClient = false): WatchClient {
    const options = token === null ? { isForEtcdClient } : { isForEtcdClient, token };
    return new WatchClient(this, options, token === null && this.options.user !== undefined);
  }

  override close(): void {
    this.watch.close();
    super.close();
    this.#logInCaller?.close();
  }
}
