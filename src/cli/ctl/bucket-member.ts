import type { Embedding } from "../../base/embedding.ts";
import { SHARED_QUOTA_BYTES } from "../../base/shared-quota.ts";
import { createLogger } from "../../io/bun/log/index.ts";
import { type RunningMember, startMember } from "../../member/index.ts";
import { ConfigProblem } from "../../member/settings/index.ts";
import { memberEndpoint } from "../archive/member-endpoint.ts";
import { settingsFrom } from "../member/settings-from.ts";
import { fail } from "../util/expected-errors.ts";
import type { ControlContext } from "./context.ts";
import type { StoreChange } from "./store-change.ts";

const ERROR_CHECK_MS = 1000;

export interface BucketMember {
  readonly url: string;
  release(): Promise<void>;
}

/** A "started" member serves the copy in `directory`. The others use the bucket, and only keep their socket there. */
export async function startBucketMember(
  { io, environment, clock }: ControlContext,
  directory: string,
  bucket: string,
  embedding: Embedding,
  change?: StoreChange,
): Promise<BucketMember> {
  const isCopy = embedding === "started";
  // Only this user can enter the directory.
  const url = process.platform === "win32" ? "http://127.0.0.1:0" : `unix://${directory}/socket`;
  const settings = await settingsFrom([
    ...(isCopy
      ? [`--data-dir=${directory}`, "--quota-backend-bytes=-1", "--unsafe-no-fsync"]
      : [
          "--in-memory",
          "--archive-sync",
          "--compact-when-full",
          embedding === "joined"
            ? `--quota-backend-bytes=${SHARED_QUOTA_BYTES}`
            : `--await-restore=${change?.awaitsRestore === true}`,
          // The store's owner may keep its archive for longer than the default.
          ...(embedding === "opened" ? ["--archive-retention=0"] : []),
          "--name=embedded",
          `--archive=${bucket}`,
          `--archive-endpoint=${memberEndpoint(bucket, environment)}`,
        ]),
    "--listen-peer-urls=",
  ]);
  if (settings instanceof ConfigProblem) return fail(settings.message);
  // The flag would split a path that contains a comma.
  const config = { ...settings.config, "listen-client-urls": [url] };
  // The member of a shared store is replaced whenever it downloads the store again.
  let latest: RunningMember;
  const running = await startMember(config, {
    log: createLogger({ level: "fatal", format: "json", outputs: [() => {}] }),
    commandLine: [],
    traceAttributes: "",
    embedding,
    joined: { store: "", isOperator: true },
    opened: (member) => {
      latest = member;
      if (isCopy) keepRevision(member);
    },
    fail: ({ message }) => {
      io.stderr.write(`Error: ${message}\n`);
      process.exit(1);
    },
    stopped: () => {},
  });
  // The command's timeout may end before the member names the cause.
  const warn = (): boolean => {
    const error = latest.archive?.bucketError?.() ?? null;
    if (error !== null) io.stderr.write(`Warning: ${error.message}\n`);
    return error !== null;
  };
  const check = (): void => {
    timer = warn() ? null : clock.setTimer(ERROR_CHECK_MS, check);
  };
  let timer = isCopy ? null : clock.setTimer(ERROR_CHECK_MS, check);
  const { address } = running!.listeners.client[0]!;
  return {
    url: "port" in address ? `http://127.0.0.1:${address.port}` : url,
    release() {
      timer?.cancel();
      if (timer !== null) warn();
      return latest.stop(0);
    },
  };
}

/** An expiry would create a revision that the real store does not have, and a compaction would hide history. */
function keepRevision({ member: { parts } }: RunningMember): void {
  parts.leaseExpiry.stop();
  parts.deadlines.suspend();
  parts.autoCompactor.isSuspended = () => true;
  parts.reclaimer.isSuspended = () => true;
}
