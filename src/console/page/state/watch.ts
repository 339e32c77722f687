/**
 * Reads changes as they come. `EventSource` would do so, too, but cannot send a token. A watch that
 * loses its member continues where it was.
 */

import type { JsonBytes } from "../../../api/answers/index.ts";
import { type KeyName, nameOfJson } from "./key-name.ts";
import { Problem, send } from "./requests.ts";

export interface Change {
  readonly type: "put" | "delete";
  readonly key: KeyName;
  readonly revision: number;
  readonly version?: number;
  readonly value?: JsonBytes;
}

type RawChange = Omit<Change, "type" | "key"> & { readonly key: JsonBytes };

const RETRY_MS = 2000;
const COMPACTED = 410;

/**
 * Yields changes that arrived together, "away" while the member does not answer, and "gap" if
 * changes are missing.
 */
export async function* changesBelow(
  prefix: KeyName,
  signal: AbortSignal,
): AsyncGenerator<Change[] | "away" | "gap", void, void> {
  /** Revision up to which all changes were yielded. */
  let seen = "";
  while (!signal.aborted) {
    try {
      for await (const events of eventsOf(`/watch/${prefix}?prefix`, seen, signal)) {
        seen = events.findLast(({ id }) => id !== undefined)?.id ?? seen;
        yield events.flatMap((event) => changeOf(event) ?? []);
      }
    } catch (error) {
      if (signal.aborted) return;
      const problem = error instanceof Problem ? error : null;
      if (problem?.status === COMPACTED) {
        // The history since then is gone, so the watch continues from now.
        seen = "";
        yield "gap";
        continue;
      }
      if (problem?.isPassing === false) throw error;
    }
    yield "away";
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

type Event = Readonly<Record<string, string | undefined>>;

async function* eventsOf(
  path: string,
  seen: string,
  signal: AbortSignal,
): AsyncGenerator<Event[], void, void> {
  const headers: Record<string, string> = seen === "" ? {} : { "Last-Event-ID": seen };
  const response = await send(path, { signal, headers });
  // Safari cannot iterate over a stream.
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const events = (rest + part.value).split("\n\n");
    rest = events.pop()!;
    yield events.map(fieldsOf);
  }
}

function fieldsOf(event: string): Event {
  return Object.fromEntries(
    event.split("\n").map((line) => {
      const [name, value = ""] = line.split(/: (.*)/s);
      return [name!, value];
    }),
  );
}

function changeOf({ event, data }: Event): Change | null {
  if (data === undefined || event === "error") return null;
  const { key, ...change } = JSON.parse(data) as RawChange;
  return { ...change, key: nameOfJson(key), type: event as Change["type"] };
}
