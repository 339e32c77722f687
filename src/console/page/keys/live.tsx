/** Shows changes below a prefix as they come, the newest first. */
import { useLayoutEffect, useState } from "hono/jsx/dom";
import type { JsonBytes } from "../../../api/answers/index.ts";
import { Icon } from "../parts/icon.tsx";
import { keyAddress, NameText } from "../parts/key-link.tsx";
import { Moment } from "../parts/moment.tsx";
import { ProblemNote } from "../parts/states.tsx";
import { bytesOfJson, exactText, type KeyName } from "../state/key-name.ts";
import { useConnection } from "../state/status.ts";
import { type Change, changesBelow } from "../state/watch.ts";
import { visibleName } from "../text/visible.ts";
import { isSecretName } from "./value-of.ts";

const ROWS_MAX = 200;
const AWAY = "The watch is interrupted. It resumes automatically from the last change it received.";
const BEGIN_CHARACTERS = 120;
const GAP = "Some changes are missing here: they were compacted while the member was unreachable.";

interface Seen extends Change {
  readonly time: number;
}

export function Live({ prefix }: { readonly prefix: KeyName }) {
  const [seen, setSeen] = useState<readonly Seen[]>([]);
  const [problem, setProblem] = useState("");
  const { status, state } = useConnection();
  useLayoutEffect(() => {
    const end = new AbortController();
    watch(end.signal).catch((error: Error) => {
      if (!end.signal.aborted) setProblem(error.message);
    });
    return () => end.abort();
  }, [prefix]);
  async function watch(signal: AbortSignal): Promise<void> {
    for await (const changes of changesBelow(prefix, signal)) {
      if (typeof changes === "string") {
        setProblem(changes === "away" ? AWAY : GAP);
        continue;
      }
      setProblem((before) => (before === AWAY ? "" : before));
      if (changes.length === 0) continue;
      const time = Date.now();
      const rows = changes.map((change) => ({ ...change, time })).reverse();
      setSeen((before) => [...rows, ...before].slice(0, ROWS_MAX));
    }
  }
  const isInterrupted = problem === AWAY || state === "unreachable" || status?.hasLeader === false;
  const progress = seen.length === 0 ? "Changes appear here as they happen." : "Watching";
  return (
    <>
      {problem !== "" && problem !== AWAY && <ProblemNote text={problem} />}
      <p class="live" role="status">
        <Icon name={isInterrupted ? "warning" : "live"} /> {isInterrupted ? AWAY : progress}
      </p>
      <table class="changes">
        <tbody>
          {seen.map((change) => (
            <Row key={`${change.revision} ${change.key}`} change={change} from={prefix} />
          ))}
        </tbody>
      </table>
    </>
  );
}

function Row({ change, from }: { readonly change: Seen; readonly from: KeyName }) {
  const { type, key, revision, version, time, value } = change;
  const what = type === "delete" ? "deleted" : version === 1 ? "created" : "changed";
  return (
    <tr>
      <td class="when">
        <Moment time={time} />
      </td>
      <td class={what}>{what}</td>
      <td>
        <a href={keyAddress(key, { revision: String(revision) })}>
          <NameText name={key.slice(from.length) || key} />
        </a>
      </td>
      <td class="begin minor">{value !== undefined && !isSecretName(key) && beginOf(value)}</td>
    </tr>
  );
}

function beginOf(value: JsonBytes): string {
  const text = typeof value === "string" ? value : exactText(bytesOfJson(value));
  if (text === null || text.startsWith("k8s\0")) return "";
  return visibleName(text.slice(0, BEGIN_CHARACTERS));
}
