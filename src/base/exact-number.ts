/** Numbers of JSON that keep their text, so that `1.10` and `1e400` are shown as they were stored. */

/** TypeScript does not declare these functions yet. */
const rawJson = JSON as unknown as {
  rawJSON(text: string): object;
  isRawJSON(value: unknown): boolean;
};

/** Returns a value that `JSON.stringify` writes as this text: a plain number where that is possible. */
export function exactNumber(text: string): number | object {
  const number = Number(text);
  return JSON.stringify(number) === text ? number : rawJson.rawJSON(text);
}

/** Returns whether a value is a list or a map. An exact number is an object, but neither of them. */
export function hasEntries(value: unknown): value is object {
  return typeof value === "object" && value !== null && !rawJson.isRawJSON(value);
}

/** Returns the JSON of a number, a boolean or null. */
export function scalarText(value: unknown): string {
  if (Object.is(value, -0)) return "-0";
  return typeof value === "bigint" ? String(value) : JSON.stringify(value);
}
