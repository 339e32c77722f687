/** A member of `open` that serves only this program. */

import { JOINED_STORE } from "../../base/embedding.ts";
import { onFreePorts } from "./free-ports.ts";
import { parseLine, warningPrinter } from "./member-log.ts";
import { MemberProcess } from "./member-process.ts";
import { type MemberSettings, runOptionsOf } from "./member-settings.ts";
import type { StartRequest, StoreMember } from "./open-store.ts";
import { garbageLimiter } from "./program-garbage.ts";

/** `joined` is set for a shared bucket, and carries the identity of its store from one member to the next. */
export function startPrivateMember(
  settings: MemberSettings,
  { isRestart, historyMs, isAwaited }: StartRequest,
  joined?: { store: string },
): Promise<StoreMember> {
  const awaitsCall = settings.archive !== undefined;
  return onFreePorts(1, async ([port]) => {
    const url = `http://127.0.0.1:${port}`;
    const print = warningPrinter();
    const onLog = (line: string): void => {
      if (joined && line.includes(JOINED_STORE)) joined.store = String(parseLine(line).store);
      print(line);
    };
    const member = new MemberProcess(runOptionsOf({ ...settings, onLog }, url), {
      embedding: joined ? "joined" : "opened",
      store: joined?.store,
      isRestart,
      historyMs,
      awaitsCall,
    });
    member.isAwaited = isAwaited;
    member.unref();
    await member.checked;
    return {
      url,
      signal: member.signal,
      awaitsReturn: (waitedMs, timeoutMs) => member.awaitsReturn(waitedMs, timeoutMs),
      takeOver: awaitsCall ? () => member.takeOver() : undefined,
      ...(settings.dataDir === undefined && { noteMessage: garbageLimiter() }),
      release: () => member.end(),
    };
  });
}
