/** Serves the operator's calls for prefix quotas. */
import {
  EtcdError,
  encodePrefixQuotaSetRequest,
  GrpcCode,
  type PrefixQuotaInit,
  type PrefixQuotaListRequest,
  type PrefixQuotaListResponseInit,
  type PrefixQuotaSetRequest,
  type PrefixQuotaSetResponseInit,
  type SettingsService,
  type UnaryCall,
} from "../../api/index.ts";
import { copyBytes, equalBytes, latin1Text } from "../../base/bytes.ts";
import { CommandKind } from "../../state/machine/index.ts";
import type { Reads } from "../replication/reads.ts";
import type { HeaderFactory } from "../requests/header-factory.ts";
import type { Proposer } from "../requests/proposer.ts";
import type { PrefixQuotaGuard, PrefixUse } from "./prefix-quota-guard.ts";

export interface MemberPrefixQuotasParts {
  readonly guard: PrefixQuotaGuard;
  readonly reads: Reads;
  readonly proposer: Proposer;
  readonly headers: HeaderFactory;
}

/**
 * Most quotas in a cluster. Each has its own metrics, and every write searches the list for its
 * prefix.
 */
const QUOTAS_MAX = 100;
const PREFIX_BYTES_MAX = 1024;

type Service = Pick<SettingsService, "prefixQuotaList" | "prefixQuotaSet">;

export class MemberPrefixQuotas implements Service {
  readonly #parts: MemberPrefixQuotasParts;
  /** Number of proposals that are waiting to set the quota of each prefix, so that they count toward the maximum. */
  readonly #proposed = new Map<string, number>();

  constructor(parts: MemberPrefixQuotasParts) {
    this.#parts = parts;
  }

  prefixQuotaList(
    _request: PrefixQuotaListRequest,
    call: UnaryCall<PrefixQuotaListResponseInit>,
  ): void {
    const { guard, reads, headers } = this.#parts;
    reads.wait((failure) => {
      if (failure !== null) call.fail(failure);
      else {
        guard.read((uses) => {
          call.succeed({ header: headers.header(0), quotas: uses.map(messageOf) });
        });
      }
    });
  }

  prefixQuotaSet(
    request: PrefixQuotaSetRequest,
    call: UnaryCall<PrefixQuotaSetResponseInit>,
  ): void {
    const { guard, proposer, headers } = this.#parts;
    const problem = this.#problem(request);
    if (problem !== null) {
      call.fail(new EtcdError(GrpcCode.InvalidArgument, `etcdserver: ${problem}`));
      return;
    }
    const prefix = copyBytes(request.prefix);
    const release = this.#reserve(latin1Text(prefix));
    const succeed = (): void => {
      release();
      guard.read((uses) => {
        const use = uses.find((each) => equalBytes(each.prefix, prefix));
        const quota = use === undefined ? { prefix } : messageOf(use);
        call.succeed({ header: headers.header(0), quota });
      });
    };
    const fail = (error: EtcdError): void => {
      release();
      call.fail(error);
    };
    const waiter = { succeed, fail };
    const { prefixQuotaSet } = CommandKind;
    proposer.propose(prefixQuotaSet, encodePrefixQuotaSetRequest, request, call, waiter);
  }

  /** Counts a prefix as proposed until the returned function is called. */
  #reserve(name: string): () => void {
    const proposed = this.#proposed;
    proposed.set(name, (proposed.get(name) ?? 0) + 1);
    return () => {
      const left = proposed.get(name)! - 1;
      if (left > 0) proposed.set(name, left);
      else proposed.delete(name);
    };
  }

  #problem({ prefix, limit_bytes, puts_per_second }: PrefixQuotaSetRequest): string | null {
    if (prefix.length === 0) {
      return "the prefix must not be empty; use quota-backend-bytes to limit the whole store";
    }
    if (prefix.length > PREFIX_BYTES_MAX) {
      return `the prefix is longer than ${PREFIX_BYTES_MAX} bytes`;
    }
    if (limit_bytes < 0 || puts_per_second < 0) return "a quota must not be negative";
    const uses = this.#parts.guard.uses();
    const isThere = uses.some((each) => equalBytes(each.prefix, prefix));
    const isRemoval = limit_bytes === 0 && puts_per_second === 0;
    if (isRemoval && !isThere) return "this prefix has no quota";
    const names = new Set([
      ...uses.map((each) => latin1Text(each.prefix)),
      ...this.#proposed.keys(),
    ]);
    if (!names.has(latin1Text(prefix)) && names.size >= QUOTAS_MAX) {
      return `there are already ${names.size} quotas, and the maximum is ${QUOTAS_MAX}`;
    }
    return null;
  }
}

function messageOf({ usedBytes, refused, ...quota }: PrefixUse): PrefixQuotaInit {
  return { ...quota, used_bytes: usedBytes, refused };
}
