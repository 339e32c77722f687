// Reads the JUnit report of `bun test`.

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
