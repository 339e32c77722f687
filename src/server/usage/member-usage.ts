/**
 * Builds the report of /debug/top: the clients and prefixes that keep this member busy, watchers
 * that fall behind, and prefixes that fill the space.
 */
import { type CallContext, EtcdError, GrpcCode, type TopReport } from "../../api/index.ts";
import { latin1Bytes, utf8Text } from "../../base/bytes.ts";
import type { Access } from "../access/access.ts";
import type { MemberWatches } from "../watch/member-watches.ts";
import { rangeText } from "./call-subject.ts";
import type { CallUsage } from "./call-usage.ts";
import type { SpaceUsage } from "./space-usage.ts";

export interface MemberUsageParts {
  readonly access: Access;
  readonly calls: CallUsage;
  readonly space: SpaceUsage;
  readonly watch: MemberWatches;
  /** Shows the page to everybody while authentication is off (--enable-pprof). */
  readonly isOpen: boolean;
}

/** The page shows clients and keys, so without authentication only trusted callers may read it. */
const errNotForStrangers = new EtcdError(
  GrpcCode.PermissionDenied,
  "etcdserver: permission denied: while authentication is disabled, /debug/top is only available " +
    "to local clients and clients with a verified certificate; --enable-pprof opens it to everyone",
);

const STREAMS_MAX = 30;
const PREFIXES_MAX = 30;

export class MemberUsage {
  readonly #parts: MemberUsageParts;

  constructor(parts: MemberUsageParts) {
    this.#parts = parts;
  }

  /**
   * Reads the report. With authentication on, only root may do so, because it names keys and
   * clients.
   */
  read(
    { context, isTrusted }: { readonly context: CallContext; readonly isTrusted: boolean },
    done: (report: TopReport | EtcdError) => void,
  ): void {
    const { access, calls, space, watch, isOpen } = this.#parts;
    const stranger = isTrusted || isOpen ? null : errNotForStrangers;
    const refused = access.isOn() ? access.refuseAdmin(context) : stranger;
    if (refused !== null) {
      done(refused);
      return;
    }
    space.read((prefixes) => {
      done({
        ...calls.report(),
        watches: watch.heaviestStreams(STREAMS_MAX).map(({ range, ...use }) => ({
          name: range === null ? "" : rangeText(range.key, range.rangeEnd),
          ...use,
        })),
        space: prefixes.slice(0, PREFIXES_MAX).map((each) => ({
          name: utf8Text(latin1Bytes(each.prefix)),
          bytes: each.bytes,
          grownBytes: space.growthOf(each),
          keys: each.keys,
        })),
        unattributedBytes: space.unattributedBytes(prefixes.slice(0, PREFIXES_MAX)),
        growthSeconds: space.followedSeconds,
      });
    });
  }
}
