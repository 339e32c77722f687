/** Converts the inspector's call tree to the format of `go tool pprof`. */
import type { Profiler, Runtime } from "node:inspector";
import { gzipSync } from "node:zlib";
import {
  type FunctionInput,
  type LocationInput,
  Profile,
  type SampleInput,
  StringTable,
} from "pprof-format";

export async function encodePprof(
  { nodes }: Profiler.Profile,
  periodUs: number,
  startMs: number,
  endMs: number,
): Promise<Uint8Array> {
  const code = new CodeTable();
  const period = periodUs * 1000;
  const callers = new Map<number, Profiler.ProfileNode>();
  // The first node is the root of the tree, which is not a function.
  const frames = nodes.slice(1);
  for (const node of frames) for (const child of node.children ?? []) callers.set(child, node);

  const sample: SampleInput[] = [];
  for (const { id, callFrame, hitCount = 0, positionTicks = [] } of frames) {
    if (hitCount === 0) continue;
    // The inspector knows the current line only for the innermost function.
    const stack: number[] = [];
    for (let node = callers.get(id); node !== undefined; node = callers.get(node.id)) {
      stack.push(code.locationId(node.callFrame));
    }
    const add = (ticks: number, line?: number): void => {
      const locationId = [code.locationId(callFrame, line), ...stack];
      if (ticks > 0) sample.push({ locationId, value: [ticks, ticks * period] });
    };
    for (const { ticks, line } of positionTicks) add(ticks, line);
    add(positionTicks.reduce((rest, { ticks }) => rest - ticks, hitCount));
  }

  const { strings } = code;
  const cpu = { type: strings.dedup("cpu"), unit: strings.dedup("nanoseconds") };
  const profile = new Profile({
    sampleType: [{ type: strings.dedup("samples"), unit: strings.dedup("count") }, cpu],
    sample,
    // These flags keep pprof from looking for symbols in an executable.
    mapping: [{ id: 1, hasFunctions: true, hasFilenames: true, hasLineNumbers: true }],
    location: [...code.locations.values()],
    function: [...code.functions.values()],
    stringTable: strings,
    timeNanos: BigInt(startMs) * 1_000_000n,
    durationNanos: Math.max(0, endMs - startMs) * 1_000_000,
    periodType: cpu,
    period,
  });
  return gzipSync(await profile.encodeAsync());
}

/** Numbers the functions and the lines that occur in a profile. */
class CodeTable {
  readonly strings = new StringTable();
  readonly functions = new Map<string, FunctionInput>();
  readonly locations = new Map<string, LocationInput>();

  /** Without a line, returns the location of the function's first line. */
  locationId(frame: Runtime.CallFrame, line = frame.lineNumber + 1): number {
    const functionId = this.#functionId(frame);
    const key = `${functionId}:${line}`;
    const id = this.locations.get(key)?.id ?? this.locations.size + 1;
    this.locations.set(key, { id, mappingId: 1, line: [{ functionId, line }] });
    return Number(id);
  }

  #functionId({ functionName, url, lineNumber }: Runtime.CallFrame): number {
    // pprof merges functions by name, so the file takes the place of Go's package.
    const file = /([^/]+)\.[jt]s$/.exec(url)?.[1];
    const ownName = functionName || `func${lineNumber + 1}`;
    const name = file === undefined ? ownName : `${file}.${ownName}`;
    const key = `${url}:${lineNumber}:${name}`;
    const id = this.functions.get(key)?.id ?? this.functions.size + 1;
    // The AOT executable reports its files with the root of its embedded file system.
    const filename = this.strings.dedup(url.replace(/^file:\/\/\/\$bunfs\/\w+\//, ""));
    const startLine = lineNumber + 1;
    this.functions.set(key, { id, name: this.strings.dedup(name), filename, startLine });
    return Number(id);
  }
}
