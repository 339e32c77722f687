/**
 * Interface of all output formats. Each method returns the complete text of a result, or throws if
 * the format does not support it.
 */
import type {
  AlarmMember,
  AlarmResponse,
  DeleteRangeResponse,
  HashKVResponse,
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseTimeToLiveResponse,
  Member,
  MemberListResponse,
  PutResponse,
  RangeResponse,
  ResponseHeader,
  StatusResponse,
  TxnResponse,
  WatchResponse,
} from "../../../api/index.ts";

export type Printed = string | Uint8Array;

export interface EndpointHealth {
  readonly endpoint: string;
  readonly health: boolean;
  readonly took: string;
  readonly error: string;
}

export interface EndpointStatus {
  readonly endpoint: string;
  readonly status: StatusResponse;
}

export interface EndpointHash {
  readonly endpoint: string;
  readonly hash: HashKVResponse;
}

/** Result of `alarm disarm`: only the alarms, because there is no single response with a header. */
export interface DisarmedAlarms {
  readonly alarms: readonly AlarmMember[];
}

/** Result that has its own text only in the format for people, such as those of most changes. */
export interface Result {
  /** Name of the message. */
  readonly type: string;
  readonly response: {
    readonly header: ResponseHeader | undefined;
    readonly member?: Member | undefined;
    readonly members?: readonly Member[];
  };
  /** Text in the format for people. */
  readonly text: Printed;
  /**
   * Lines after the header in the format "fields"; null if that format does not support the result.
   */
  readonly fields: string | null;
}

export interface Printer {
  range(response: RangeResponse, valuesOnly: boolean): Printed;
  /** Returns the text of `range` in pieces, if it can be several times as large as the data. */
  rangePieces?(response: RangeResponse): Iterable<string>;
  put(response: PutResponse): Printed;
  del(response: DeleteRangeResponse): Printed;
  txn(response: TxnResponse): Printed;
  watch(response: WatchResponse): Printed;
  leaseGrant(response: LeaseGrantResponse): Printed;
  leaseTimeToLive(response: LeaseTimeToLiveResponse, withKeys: boolean): Printed;
  leaseList(response: LeaseLeasesResponse): Printed;
  leaseKeepAlive(response: LeaseKeepAliveResponse): Printed;
  memberList(response: MemberListResponse): Printed;
  alarms(response: AlarmResponse | DisarmedAlarms): Printed;
  /** Returns the healthy endpoints in `out` and the others in `errors`, for standard error. */
  endpointHealth(list: readonly EndpointHealth[]): { out: Printed; errors: string };
  endpointStatus(list: readonly EndpointStatus[]): Printed;
  endpointHash(list: readonly EndpointHash[]): Printed;
  result(result: Result): Printed;
}
