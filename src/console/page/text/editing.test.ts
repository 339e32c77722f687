import { expect, test } from "bun:test";
import { formatJson, minifyJson } from "./json.ts";
import { looksSensitive } from "./sensitive.ts";

test("formatting JSON indents like JSON.stringify", () => {
  const value = { a: [], b: {}, c: [[1, 2], { d: null }, []], 'e",:{ ': "\\", f: " [ ] " };
  expect(formatJson(JSON.stringify(value))).toBe(JSON.stringify(value, null, 2));
  expect(minifyJson(JSON.stringify(value, null, "\t"))).toBe(JSON.stringify(value));
});

test("formatting JSON changes nothing but white space", () => {
  const text = '{"b":1.10,"2":1e400,"b":-0,"id":1541815603606036481,"s":"\\u00e9\\/"}\n';
  expect(formatJson(text)).toContain('\n  "2": 1e400,\n');
  expect(minifyJson(formatJson(text))).toBe(text);
});

test("the size of deeply nested JSON grows linearly", () => {
  const text = "[".repeat(5000) + "]".repeat(5000);
  expect(formatJson(text).length).toBeLessThan(200 * text.length);
});

test.each([
  ["/registry/secrets/shop/db", "{}", true],
  ["tls/server.key", "", true],
  ["tls/server", "-----BEGIN EC PRIVATE KEY-----", true],
  ["config/db", "postgres://shop:hunter2@db:5432/shop", true],
  ["config/mail", '{"apiKey":"1"}', true],
  ["config/db", "postgres://db:5432/shop", false],
  ["config/keyboard", "de", false],
])("%s with the value %s looks sensitive: %p", (name, value, expected) => {
  expect(looksSensitive(name, [value])).toBe(expected);
});
