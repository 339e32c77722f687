/** Parses JSON without a schema into plain values, in steps and under the caller's limits. */
import type { Steps } from "../../base/budget.ts";
import {
  JsonText,
  JsonTextError,
  NumberText,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
} from "./json-text.ts";

/**
 * Called before each item of an array or object is read, with the number of items before it and its
 * depth, which is 1 in the outermost collection. It throws to stop the parser.
 */
export type CountItem = (itemsBefore: number, depth: number) => void;

type ToNumber = (text: string) => unknown;

/** Integers that become a bigint. Converting longer ones would take more than linear time. */
const LARGE_INTEGER = /^-?\d{1,1000}$/;

/**
 * Returns what `JSON.parse` does, except that integers beyond 2^53 are bigints. `toNumber` converts
 * the text of the other numbers that are not short integers. Throws a JsonTextError for invalid or
 * too deeply nested JSON.
 */
export function* parseJson(
  text: string,
  count: CountItem,
  toNumber: ToNumber = Number,
): Steps<unknown> {
  const json = new JsonText(text, 0, true);
  const value = yield* readValue(json, count, toNumber, 1);
  if (!json.skipSpace()) throw new JsonTextError("unexpected text after top-level value");
  return value;
}

function* readValue(
  json: JsonText,
  count: CountItem,
  toNumber: ToNumber,
  depth: number,
): Steps<unknown> {
  if (json.charge()) yield;
  const code = json.peek();
  if (code === QUOTE) return yield* json.string();
  if (code === OPEN_ARRAY) {
    const items: unknown[] = [];
    for (let hasMore = json.enter(); hasMore; hasMore = json.nextElement()) {
      count(items.length, depth);
      items.push(yield* readValue(json, count, toNumber, depth + 1));
    }
    return items;
  }
  if (code === OPEN_OBJECT) {
    const members: Record<string, unknown> = {};
    let memberCount = 0;
    for (let hasMore = json.enter(); hasMore; hasMore = json.nextMember()) {
      count(memberCount++, depth);
      const name = yield* json.name();
      json.charge();
      setMember(members, name, yield* readValue(json, count, toNumber, depth + 1));
    }
    return members;
  }
  const scalar = json.scalar();
  if (!(scalar instanceof NumberText)) return scalar;
  const number = Number(scalar.text);
  const isRounded = !Number.isSafeInteger(number) && LARGE_INTEGER.test(scalar.text);
  return isRounded ? BigInt(scalar.text) : toNumber(scalar.text);
}

/** Sets a member with any name. An assignment to `__proto__` would change the prototype instead. */
export function setMember(object: Record<string, unknown>, name: string, value: unknown): void {
  if (name !== "__proto__") object[name] = value;
  else {
    const property = { value, enumerable: true, writable: true, configurable: true };
    Object.defineProperty(object, name, property);
  }
}
