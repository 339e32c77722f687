/**
 * Output of `watch` for people: when, what happened, to which key, and what is different now. It shows what changed
 * within an object of Kubernetes or in JSON, not the whole value.
 */
import type { Event, KeyValue, WatchResponse } from "../../api/index.ts";
import { equalBytes, utf8 } from "../../base/bytes.ts";
import { goQuote } from "../../base/go-quote.ts";
import type { formsOf } from "../../inspect/kubernetes/index.ts";
import { fitText } from "../output/fit-text.ts";
import { changesBetween } from "./value-changes.ts";

const CHANGES_MAX = 8;
const GREEN = "32";
const RED = "31";

export class WatchLines {
  readonly #formsOf: typeof formsOf;
  readonly #columns: () => number;
  readonly #hasColour: boolean;

  constructor(forms: typeof formsOf, columns: () => number, hasColour: boolean) {
    this.#formsOf = forms;
    this.#columns = columns;
    this.#hasColour = hasColour;
  }

  /** The events need the values before them. */
  textOf({ events }: WatchResponse, wallMs: number): string {
    const time = new Date(wallMs).toTimeString().slice(0, 8);
    return events.map((event) => this.#eventText(event, time)).join("");
  }

  #eventText({ type, kv, prev_kv: before }: Event, time: string): string {
    const key = plainText(kv!.key);
    if (type !== 0) return `${time}  ${this.#styled(RED, "delete")}  ${key}\n`;
    if (kv!.version === 1) {
      return `${time}  ${this.#styled(GREEN, "create")}  ${key}\n${this.#lines([this.#valueText(kv!)])}`;
    }
    const changes = before === undefined ? [this.#valueText(kv!)] : this.#changes(before, kv!);
    return `${time}  change  ${key}\n${this.#lines(changes)}`;
  }

  #changes(before: KeyValue, after: KeyValue): string[] {
    if (equalBytes(before.value, after.value)) return ["(value unchanged)"];
    const changes = this.#visibleChanges(before, after);
    return changes.length > 0 ? changes : ["(changed, but the difference cannot be displayed)"];
  }

  #visibleChanges(before: KeyValue, after: KeyValue): string[] {
    const [old, now] = [this.#formsOf(before.value), this.#formsOf(after.value)];
    if (old.data !== undefined && now.data !== undefined) return changesBetween(old.data, now.data);
    const [from, to] = [this.#valueText(before), this.#valueText(after)];
    return from === to ? [] : [`${from} → ${to}`];
  }

  #valueText({ value }: KeyValue): string {
    const { object, text, bytes } = this.#formsOf(value);
    if (object !== null) return `${object.kind} of ${object.apiVersion}, ${value.length} bytes`;
    return text === null ? `${bytes.length} bytes` : plainText(utf8(text));
  }

  #lines(changes: readonly string[]): string {
    const shown = changes.slice(0, CHANGES_MAX);
    const left = changes.length - shown.length;
    if (left > 0) shown.push(`… ${left} more`);
    return shown.map((line) => `          ${fitText(line, this.#columns() - 10)}\n`).join("");
  }

  #styled(code: string, text: string): string {
    return this.#hasColour ? `\x1b[${code}m${text}\x1b[0m` : text;
  }
}

/** Text without control characters, which could change the terminal. */
function plainText(bytes: Uint8Array): string {
  return goQuote(bytes)
    .slice(1, -1)
    .replace(/\\(["\\])/g, "$1");
}
