/**
 * Bounds the size of a role and of a user. Each is one row of the database, which every change
 * copies as a whole. The bound follows this member's memory limit, so it is checked before a grant
 * is proposed and never when it is applied.
 */
import { EtcdError, GrpcCode, type UnaryCall } from "../../api/index.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";
import { authRowShare } from "../memory/memory-shares.ts";
import type { Waiter } from "../requests/proposal-queue.ts";

export class GrantLimit {
  readonly #kind: "role" | "user";
  readonly #memory: Pick<MemoryGuard, "limitBytes">;
  /** Size of the grants that are proposed but not answered yet, by the name of the role or user. */
  readonly #pendingBytes = new Map<string, number>();

  constructor(kind: "role" | "user", memory: Pick<MemoryGuard, "limitBytes">) {
    this.#kind = kind;
    this.#memory = memory;
  }

  /** Returns the waiter with which to propose a grant, or fails the call and returns null. */
  admit(
    name: string,
    storedBytes: number,
    addedBytes: number,
    call: UnaryCall<never>,
  ): Waiter | null {
    const bytesMax = authRowShare(this.#memory.limitBytes);
    if (
      addedBytes > 0 &&
      storedBytes + (this.#pendingBytes.get(name) ?? 0) + addedBytes > bytesMax
    ) {
      const problem = `the ${this.#kind} would be larger than ${bytesMax} bytes`;
      const advice = "revoke some of its grants, or raise --memory-limit";
      call.fail(new EtcdError(GrpcCode.FailedPrecondition, `etcdserver: ${problem}; ${advice}`));
      return null;
    }
    this.#count(name, addedBytes);
    return {
      succeed: (response) => {
        this.#count(name, -addedBytes);
        call.succeed(response);
      },
      fail: (error) => {
        this.#count(name, -addedBytes);
        call.fail(error);
      },
    };
  }

  #count(name: string, bytes: number): void {
    const sum = (this.#pendingBytes.get(name) ?? 0) + bytes;
    if (sum === 0) this.#pendingBytes.delete(name);
    else this.#pendingBytes.set(name, sum);
  }
}
