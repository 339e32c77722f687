/** Serves etcd's Lock calls. Clients wait in a line, and the first one holds the lock. */
import {
  errLockSessionExpired,
  type LockRequest,
  type LockResponseInit,
  type LockService,
  type UnaryCall,
  type UnlockRequest,
  type UnlockResponseInit,
} from "../../api/index.ts";
import { copyBytes, EMPTY_BYTES } from "../../base/bytes.ts";
import { linePrefix } from "../../client/index.ts";
import { type RecipeParts, serveInLine, serveRecipe } from "./serve-recipe.ts";
import { WaitingLines } from "./waiting-lines.ts";

export class MemberLocks implements LockService {
  readonly #parts: RecipeParts;
  readonly #lines = new WaitingLines();

  constructor(parts: RecipeParts) {
    this.#parts = parts;
  }

  lock(request: LockRequest, call: UnaryCall<LockResponseInit>): void {
    const newcomer = { prefix: linePrefix(request.name), lease: request.lease, value: EMPTY_BYTES };
    serveInLine(this.#parts, call, newcomer, async (client, place, signal) => {
      const header = await this.#lines.waitUntilFirst(client, place, signal);
      if (header === null) throw errLockSessionExpired;
      call.succeed({ header, key: place.key });
    });
  }

  unlock(request: UnlockRequest, call: UnaryCall<UnlockResponseInit>): void {
    const key = copyBytes(request.key);
    call.keepRequest?.({ key });
    serveRecipe(this.#parts, call, async (client) => {
      const { header } = await client.kv.deleteRange({ key });
      call.succeed({ header });
    });
  }
}
