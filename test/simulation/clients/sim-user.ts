/**
 * A user on whose behalf a client or watcher calls: logs in with a password at any member, uses the token on all of
 * them, and has the oracle judge every key that a member tells.
 */
import {
  type AuthenticateResponseInit,
  type CallContext,
  errAuthFailed,
  errAuthNotEnabled,
} from "../../../src/api/index.ts";
import type { KvRequest } from "../checkers/kv-operations.ts";
import type { SimMember } from "../members/sim-member.ts";
import type { AuthOracle } from "../oracles/auth-oracle.ts";
import type { SimWorld } from "../world/sim-world.ts";
import { CLIENT_CONTEXT, ClientCall } from "./client-call.ts";

const LOGIN_MS_MAX = 3000;
const NO_TOKEN: CallContext = { ...CLIENT_CONTEXT, peerName: "" };

export class SimUser {
  readonly #world: SimWorld;
  readonly #oracle: AuthOracle;
  readonly #name: string;
  /** Which of the two passwords this one takes for the right one. Only a refusal tells that another was set. */
  #passwordNumber = 0;
  context = NO_TOKEN;
  isLoggedIn = false;

  constructor(world: SimWorld, oracle: AuthOracle, name: string) {
    this.#world = world;
    this.#oracle = oracle;
    this.#name = name;
  }

  /** Calls `done` whether the member gave a token or not. */
  login(member: SimMember, done: () => void): void {
    let isOver = false;
    const finish = (what: string) => {
      if (isOver) return;
      isOver = true;
      this.#world.note(`user ${this.#name} at ${member.name}: ${what}`);
      done();
    };
    const password = passwordOf(this.#name, this.#passwordNumber);
    let fromIndex = 0;
    const call = new ClientCall((response, error) => {
      if (error === null || error === errAuthFailed) {
        const index = member.member!.state.stateMachine.appliedIndex();
        const isAccepted = error === null;
        this.#oracle.judgeLogin(member.name, this.#name, password, isAccepted, fromIndex, index);
      }
      this.#world.after(1, () => {
        if (isOver) return;
        const { token = null } = (response ?? {}) as AuthenticateResponseInit;
        this.context = { ...NO_TOKEN, token };
        // While authentication is off, calls need no token.
        this.isLoggedIn = error === null || error === errAuthNotEnabled;
        if (error === errAuthFailed) this.#passwordNumber = 1 - this.#passwordNumber;
        finish(error?.message ?? "logged in");
      });
    });
    member.process.input(1, () => {
      fromIndex = this.#oracle.newestIndex;
      member.services?.auth.authenticate({ name: this.#name, password }, call as never);
    });
    this.#world.after(LOGIN_MS_MAX, () => finish("no token in time"));
  }

  /** The token may count no longer. */
  logOut(): void {
    this.isLoggedIn = false;
  }

  /**
   * The oldest index whose permissions may decide about a call that a member gets now. Only a serializable read may
   * miss what other members have applied already.
   */
  indexOf({ member }: SimMember, isSerializable: boolean): number {
    return isSerializable ? member!.state.stateMachine.appliedIndex() : this.#oracle.newestIndex;
  }

  isDeleted({ member }: SimMember): boolean {
    return member!.state.auth.user(this.#name) === undefined;
  }

  /** Returns whether the permissions allow a member to deny a request that it has received at `fromIndex`. */
  mayBeDenied({ member }: SimMember, request: KvRequest, fromIndex: number): boolean {
    // Only root may compact.
    if (request.kind === "compact") return true;
    const index = member!.state.stateMachine.appliedIndex();
    return !this.#oracle.hasFullAccess(this.#name, Math.min(fromIndex, index), index);
  }

  /** Called in the member's process at the moment when it tells something. */
  told(
    { name, member }: SimMember,
    context: CallContext,
    answer: unknown,
    fromIndex?: number,
  ): void {
    const index = member!.state.stateMachine.appliedIndex();
    const user = context.token === null ? "" : this.#name;
    this.#oracle.judge(name, user, "read", keysIn(answer), fromIndex ?? index, index);
  }
}

/** Each user has one of two passwords. */
export function passwordOf(userName: string, number: number): string {
  return `password ${number} of ${userName}`;
}

/** The keys of all records in an answer, wherever they are. */
function keysIn(answer: unknown): string[] {
  if (typeof answer !== "object" || answer === null) return [];
  if ("modRevision" in answer && "key" in answer) return [answer.key as string];
  return Object.values(answer).flatMap(keysIn);
}
