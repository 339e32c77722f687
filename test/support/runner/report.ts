// Reads the JUnit report and the timings of `bun test`.

export interface TestResult {
  readonly file: string;
  /** Includes the names of the enclosing groups. */
  readonly name: string;
  readonly outcome: "passed" | "failed" | "skipped";
}

const TEST_CASE = /<testcase ([^>]*?)(?:\/>|>(.*?)<\/testcase>)/gs;
const ENTITIES = { "&amp;": "&", "&lt;": "<", "&gt;": ">", "&quot;": '"', "&apos;": "'" };

export function parseReport(xml: string): TestResult[] {
  return [...xml.matchAll(TEST_CASE)].map(([, attributes, body = ""]) => {
    const attribute = (name: string) =>
      (attributes.match(`\\b${name}="([^"]*)"`)?.[1] ?? "").replace(
        /&\w+;/g,
        (entity) => ENTITIES[entity] ?? entity,
      );
    const hasFailed = /<(failure|error)\b/.test(body);
    const outcome = hasFailed ? "failed" : body.includes("<skipped") ? "skipped" : "passed";
    return { file: attribute("file"), name: attribute("name"), outcome };
  });
}

/** Returns a line with the seconds of each file. Unlike the report, the timings include hooks and the loading of a file. */
export function formatDurations(timings: string): string {
  return Object.entries(JSON.parse(timings).files)
    .map(([file, ms]) => `${(ms / 1000).toFixed(1).padStart(8)} s  ${file}\n`)
    .join("");
}
