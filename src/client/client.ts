/**
 * A client of a cluster. Made by command lines, benchmarks and tests; everything it needs from outside comes in
 * by its options. `close` ends all calls.
 */
import { type AuthenticateResponse, EtcdError, errAuthNotEnabled, GrpcCode } from "../api/index.ts";
import { type ClientMethod, UnsentError } from "./caller.ts";
import { EtcdClient } from "./etcd-client.ts";
import { type CallOptions, type ClientOptions, DIAL_TIMEOUT_DEFAULT_MS } from "./options.ts";
import { SocketCaller } from "./socket-caller.ts";

export class Client extends EtcdClient {
  readonly options: ClientOptions;
  readonly #caller: SocketCaller;
  readonly #logInCaller: SocketCaller | null;

  constructor(options: ClientOptions) {
    const caller = new SocketCaller(options);
    super(caller);
    this.options = options;
    this.#caller = caller;
    const hasUser = options.user !== undefined;
    const logIn = hasUser
      ? new SocketCaller({ ...options, user: undefined, token: undefined })
      : null;
    this.#logInCaller = logIn;
    if (logIn !== null) caller.setLogIn(() => this.#authenticate(logIn));
  }

  /** Logs in when a user is set; to be awaited before the first call. Does nothing while authentication is off. */
  async logIn(): Promise<void> {
    if (this.#logInCaller !== null) {
      this.#caller.setToken(await this.#authenticate(this.#logInCaller));
    }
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
    return new Client({ ...this.options, endpoints: [endpoint] });
  }

  override close(): void {
    super.close();
    this.#logInCaller?.close();
  }

  #password(): string {
    try {
      return this.options.currentPassword?.() ?? this.options.password ?? "";
    } catch (error) {
      // A password file can be unreadable for a moment, which must not end leases and watches.
      const message = `failed to get the password: ${(error as Error).message}`;
      throw new UnsentError(GrpcCode.Unavailable, message);
    }
  }

  async #authenticate(caller: SocketCaller): Promise<string | null> {
    const { user = "", dialTimeoutMs = DIAL_TIMEOUT_DEFAULT_MS } = this.options;
    const password = this.#password();
    try {
      const { token } = await caller.unary<AuthenticateResponse>(
        "/etcdserverpb.Auth/Authenticate",
        { name: user, password },
        dialTimeoutMs > 0 ? { timeoutMs: dialTimeoutMs } : {},
      );
      return token;
    } catch (error) {
      if (error instanceof EtcdError && error.message === errAuthNotEnabled.message) return null;
      throw error;
    }
  }
}
