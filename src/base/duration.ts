/** Grammar of all durations: Go's notation, with days and weeks. It has no imports, because browsers load it, too. */

const UNIT_NANOSECONDS: Readonly<Record<string, number>> = {
  ns: 1,
  us: 1e3,
  µs: 1e3,
  μs: 1e3,
  ms: 1e6,
  s: 1e9,
  m: 60e9,
  h: 3600e9,
  d: 86_400e9,
  w: 604_800e9,
};

/** Returns milliseconds. For an invalid text, it returns the wrong unit ("" if it is missing), or null. */
export function scanDurationMs(text: string): number | string | null {
  const unsigned = text.replace(/^[+-]/, "");
  if (unsigned === "0") return 0;
  if (unsigned === "") return null;
  let nanoseconds = 0;
  for (const [, count, unit] of unsigned.matchAll(/(?!$)(\d*\.?\d*)([^\d.]*)/g)) {
    if (count === "" || count === ".") return null;
    const size = UNIT_NANOSECONDS[unit!];
    if (typeof size !== "number") return unit!;
    nanoseconds += Number(count) * size;
  }
  return (text.startsWith("-") ? -nanoseconds : nanoseconds) / 1e6;
}
