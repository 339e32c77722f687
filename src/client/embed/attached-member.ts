/** A program's connection to the control socket of a directory's member. */
import { connect, type Socket } from "node:net";
import { CONTROL_LINES, CONTROL_SUFFIX, greetingOf } from "../../base/control-protocol.ts";
import { warnOnce } from "../index.ts";
import { clock } from "./clock.ts";
import { rememberStore } from "./directory-identity.ts";
import { canSucceed } from "./handover.ts";
import { MemberError } from "./member-error.ts";
import { readLines } from "./member-log.ts";
import type { StartRequest, StoreMember } from "./open-store.ts";
import { historyLine, OtherPrograms } from "./other-programs.ts";
import { directoryGarbageLimiter } from "./program-garbage.ts";

/** Time after which a program that could not start the next member tries again. */
const DECLINE_MS = 60_000;
/** Number of those attempts for each call of `onError`, which is promised at most every ten minutes. */
const ATTEMPTS_PER_REPORT = 10;
/** This warning does not concern `cairn ctl`, which refuses the writes that would bypass an archive. */
const ARCHIVE_OMITTED = '"msg":"starting without --archive';

export interface AttachedMember extends StoreMember {
  readonly greeting: string;
  /** Resolves when the member has made way for one that this program starts. */
  replace(): Promise<void>;
}

/** Resolves with null if no member is listening, or if it exits before it is ready. */
export function attach(
  directory: string,
  path: string,
  request: StartRequest,
  printWarning: (line: string) => void,
): Promise<AttachedMember | null> {
  const { historyMs, tool } = request;
  const own = greetingOf(request.backup);
  return new Promise((resolve, reject) => {
    const socket = connect({ path: path + CONTROL_SUFFIX }, () =>
      socket.write(tool ? `${CONTROL_LINES.tool}\n` : `${own}\n${historyLine(historyMs)}`),
    );
    socket.unref();
    const others = new OtherPrograms(socket, historyMs);
    let greeting = own;
    const onUrl = (url: string): void => {
      const { receive, ...member } = attachedMember(directory, url, greeting, socket, request);
      onLine = (line) => {
        if (tool !== undefined && line.includes(ARCHIVE_OMITTED)) return;
        if (!others.receive(line) && !receive(line)) printWarning(line);
      };
      resolve({ ...member, others });
    };
    let onLine = (line: string): void => {
      greeting = line;
      onLine = onUrl;
    };
    readLines(socket, (lines) => {
      for (const line of lines) onLine(line);
    });
    socket.on("error", () => {}); // The event "close" follows.
    socket.on("close", () => {
      if (greeting === own || tool !== undefined) return resolve(null);
      const text = `a program with cairn-kv ${greeting} has it open, but this one has ${own}`;
      reject(new MemberError(`${text}. That release cannot make way, so stop its programs first`));
    });
  });
}

function attachedMember(
  directory: string,
  url: string,
  greeting: string,
  socket: Socket,
  request: StartRequest,
): AttachedMember & { receive(line: string): boolean } {
  const exit = new AbortController();
  const hasArchive = greeting.includes(" ");
  let isReleased = false;
  let successorWaitMs: number | undefined;
  const onExit = (): void => {
    const isExpected = request.tool !== undefined || isReleased || successorWaitMs !== undefined;
    if (!isExpected && !exit.signal.aborted) {
      warnOnce(`the member of ${directory} has exited; the next call restarts it`);
    }
    exit.abort(new MemberError("the member has exited"));
  };
  const closed = new Promise<void>((resolve) => socket.on("close", () => resolve(onExit())));
  const hasSameStore = rememberStore(directory);
  const replace = (): Promise<void> => {
    if (!socket.destroyed) socket.write(`${CONTROL_LINES.replace}\n`);
    return closed;
  };
  let declinesUntilMs = 0;
  let attemptCount = 0;
  const succeed = async (): Promise<void> => {
    if (clock.monotonicMs() < declinesUntilMs) return;
    declinesUntilMs = Number.POSITIVE_INFINITY;
    const isQuiet = attemptCount++ % ATTEMPTS_PER_REPORT > 0;
    if (!(await canSucceed(hasArchive, isQuiet ? { ...request, report: () => true } : request)))
      declinesUntilMs = clock.monotonicMs() + DECLINE_MS;
    else if (!isReleased) void replace();
  };
  // After a crash, a program from before the backups began may have been the first to restart the member.
  if (request.isRestart && request.backup !== undefined && !hasArchive) void succeed();
  return {
    url,
    greeting,
    hasArchive,
    signal: exit.signal,
    hasSameStore,
    replace,
    successorWaitMs: () => successorWaitMs,
    awaitsReturn: () => true,
    noteMessage: directoryGarbageLimiter(),
    receive(line) {
      const [word, value] = line.split(" ", 2);
      if (word === CONTROL_LINES.exiting) successorWaitMs = Number(value);
      else if (word === CONTROL_LINES.orphaned) void succeed();
      else return false;
      return true;
    },
    verify() {
      if (hasSameStore(0)) return;
      // The member checks its files before it accepts this program again.
      onExit();
      socket.destroy();
    },
    release() {
      isReleased = true;
      socket.write(`${CONTROL_LINES.close}\n`);
      return closed;
    },
  };
}
