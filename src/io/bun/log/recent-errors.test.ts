import { expect, test } from "bun:test";
import { createLogger } from "./pino-logger.ts";

test("a logger keeps the latest line of its eight latest errors", () => {
  const log = createLogger({ level: "info", format: "json", outputs: [() => {}] });
  for (const message of "abcdefghi") log.named("part").error(message);
  log.error("b", { error: new Error("first line\nstack") });
  log.warn("warning");
  const errors = log.recentErrors();
  expect(errors.map(({ message }) => message).join("")).toBe("cdefghib");
  expect(errors.at(-1).cause).toBe("first line");
});
