import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { repositoryDirectory } from "../support/reference.ts";
import { sourceFiles } from "./source-files.ts";

const LITERAL = String.raw`(?:"(?:[^"\\]|\\.)*"|\`(?:[^\`\\]|\\.)*\`)`;
const MESSAGE = String.raw`\(\s*(${LITERAL}(?:\s*\+\s*${LITERAL})*)`;

test("the table of errors at startup lists every error that stops a start with a fixed text", () => {
  const page = readFileSync(`${repositoryDirectory}/docs/reference/start-errors.md`, "utf8");
  const listed = page
    .split("\n")
    .filter((line) => line.startsWith("| `"))
    .flatMap((line) => [...line.split(" | ")[0].matchAll(/`([^`]+)`/g)].map(([, text]) => text));
  const messages = sourceFiles("src").flatMap(({ path, text }) => {
    const call = path.endsWith("/plan-start.ts")
      ? "reject"
      : "new (?:StartProblem|ListenerProblem|DamagedFiles)";
    return [...text.matchAll(new RegExp(call + MESSAGE, "g"))].map(([, literals]) =>
      literals.replace(/["`]\s*\+\s*["`]/g, ""),
    );
  });
  expect(messages.length).toBeGreaterThan(40);
  expect(messages.filter((message) => !listed.some((text) => message.includes(text)))).toEqual([]);
});
