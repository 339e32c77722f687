/** Samples the stack of this thread with the runtime's profiler. */
import { Session } from "node:inspector/promises";
import { setTimeout } from "node:timers/promises";
import { encodePprof } from "./encode-pprof.ts";

/** Shortest time between two samples, as in Go. */
const PERIOD_US_MIN = 10_000;
/** Maximum number of samples. The runtime resolves all of them in one turn of the event loop. */
const SAMPLES_MAX = 1000;
/**
 * The sampler's thread never ends, and keeps waking at the last period that it was started with.
 * This period makes that negligible, but delays the first sample of the next profile by as much.
 */
const IDLE_PERIOD_US = 250_000;

let isRecording = false;

/**
 * Records for `durationMs`, or until the signal is aborted, and returns a profile in pprof's
 * format. Returns null if another profile is being recorded, because there is only one sampler.
 */
export async function recordCpuProfile(
  durationMs: number,
  signal: AbortSignal,
): Promise<Uint8Array | null> {
  if (isRecording) return null;
  const periodUs = Math.max(PERIOD_US_MIN, Math.ceil((durationMs * 1000) / SAMPLES_MAX));
  const session = new Session();
  const sample = async (interval: number, until: () => Promise<void>) => {
    await session.post("Profiler.setSamplingInterval", { interval });
    await session.post("Profiler.start");
    await until();
    return (await session.post("Profiler.stop")).profile;
  };
  session.connect();
  isRecording = true;
  try {
    await session.post("Profiler.enable");
    const startMs = Date.now();
    const profile = await sample(periodUs, () => sleep(durationMs, signal));
    await sample(IDLE_PERIOD_US, async () => {});
    return await encodePprof(profile, periodUs, startMs, Date.now());
  } finally {
    isRecording = false;
    session.disconnect();
  }
}

async function sleep(durationMs: number, signal: AbortSignal): Promise<void> {
  // An aborted wait rejects, and simply ends the recording early.
  await setTimeout(durationMs, undefined, { signal, ref: false }).catch(() => {});
}
