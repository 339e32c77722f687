/**
 * Decides when a program replaces the member of its directory. Other options and a newer version apply during `open`,
 * so that a mistake fails the deploy while the previous instance still serves. A new environment applies only after the
 * member's starter has ended, because otherwise every script would impose its own.
 */
import { greetingOf } from "../../base/control-protocol.ts";
import { BUCKET_UNAVAILABLE } from "../../base/embedding-messages.ts";
import { CAIRN_VERSION } from "../../base/version.ts";
import { warnOnce } from "../index.ts";
import { clock } from "./clock.ts";
import { installedVersion } from "./executable-path.ts";
import { MemberError } from "./member-error.ts";
import type { StartRequest } from "./open-store.ts";
import { startPrivateMember } from "./private-member.ts";

/** Time for which the check of an archive is retried after transient errors. */
const CHECK_MS = 3000;

/** Returns whether `open` must replace a member with this greeting. Throws if it can neither replace nor use it. */
export async function isOutdated(greeting: string, request: StartRequest): Promise<boolean> {
  const { backup } = request;
  const [version = ""] = greeting.split(" ", 1);
  if (backup === undefined && greeting !== version) {
    throw new MemberError("another program backs it up, so stop that one to end the backups");
  }
  const hasSameOptions = greeting === greetingOf(backup, version);
  const isNewer = CAIRN_VERSION.localeCompare(version, "en", { numeric: true }) > 0;
  if (hasSameOptions && !isNewer) return false;
  checkCanStart(request);
  try {
    await checkAccess(request);
    return true;
  } catch (error) {
    // An outage of the store's own archive must not fail a deploy. The member is replaced when its starter has ended.
    const isOutage = (error as Error).message.includes(BUCKET_UNAVAILABLE);
    const hasSameAddress = greeting.startsWith(greetingOf({ ...backup!, keyFile: "" }, version));
    if (!hasSameOptions && !(isOutage && hasSameAddress)) throw error;
    warnOfKeptMember(request, error as Error);
    return false;
  }
}

/** Returns whether this program can replace a member whose starter has ended, without stopping the backups. */
export async function canSucceed(hasArchive: boolean, request: StartRequest): Promise<boolean> {
  if (hasArchive && request.backup === undefined) return false;
  try {
    checkCanStart(request);
    await checkAccess(request);
    return true;
  } catch (error) {
    warnOfKeptMember(request, error as Error);
    return false;
  }
}

export function checkCanStart(request: StartRequest): void {
  request.checkStart?.();
  const installed = request.tool === undefined ? installedVersion() : CAIRN_VERSION;
  if (installed !== CAIRN_VERSION) {
    throw new MemberError(
      `this program has loaded cairn-kv ${CAIRN_VERSION}, but ${installed} is installed now. ` +
        "Restart the program, or build it again if it is a bundle",
    );
  }
}

/**
 * Throws unless this program may write to its archive, and has the keys of its latest objects. A member in memory
 * checks that, and then awaits a call.
 */
async function checkAccess({ backup, historyMs }: StartRequest): Promise<void> {
  if (backup === undefined) return;
  const flags = { "archive-key-file": backup.keyFile, "archive-sync": false };
  const settings = { archive: backup.archive, flags };
  const untilMs = clock.monotonicMs() + CHECK_MS;
  const isAwaited = (): boolean => clock.monotonicMs() < untilMs;
  // The caller reports the failure, so the warnings that precede it are dropped.
  const report = (): boolean => true;
  const member = await startPrivateMember(settings, {
    isRestart: false,
    historyMs,
    isAwaited,
    report,
  });
  await member.release();
}

function warnOfKeptMember({ backup, report }: StartRequest, { message }: Error): void {
  const text = `the store's member keeps the settings of an earlier program: ${message}`;
  if (backup === undefined || !report?.(text)) warnOnce(text);
}
