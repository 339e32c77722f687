import { expect, test } from "bun:test";
import {
  bytesOfJson,
  bytesOfName,
  childOf,
  displayedName,
  inputOfName,
  nameOfBytes,
  nameOfInput,
  nameOfText,
  parentOf,
  textOfName,
} from "./key-name.ts";

test("any bytes come back from a name, and none is lost in an address", () => {
  const bytes = Uint8Array.from({ length: 256 }, (_, byte) => byte);
  const name = nameOfBytes(bytes);
  expect(name).toMatch(/^[\w\-.~!$&'()*+,;=:@/%]+$/);
  expect(bytesOfName(name)).toEqual(bytes);
  expect(bytesOfJson({ base64: bytes.toBase64() })).toEqual(bytes);
  // Browsers would take these for folders.
  expect(nameOfText("a/../.")).toBe("a/%2E%2E/%2E");
  // People may write an address without percent signs.
  expect(bytesOfName("ü 👩‍🚀")).toEqual(new TextEncoder().encode("ü 👩‍🚀"));
});

test("a name is shown as text, and bytes that are none by their digits", () => {
  expect(textOfName("%C3%BC%20b")).toBe("ü b");
  expect(textOfName("a%FF")).toBe("a\\xff");
});

test("different names are displayed differently", () => {
  const displayed = {
    "a b": "a b",
    "a b ": "a b\\x20",
    " a  b": "\\x20a\\x20\\x20b",
    "a\u00a0b\u200b\u{e0001}": "a\\u00a0b\\u200b\\u{e0001}",
    "\u202e": "\\u202e",
    "\\u202e": "\\x5cu202e",
    "\\xff": "\\x5cxff",
    "\n": "\u240a",
    "\u240a": "\\u240a",
    "C:\\users 👩‍🚀 ❤️": "C:\\users 👩‍🚀 ❤️",
  };
  const names = Object.keys(displayed).map(nameOfText);
  expect(names.map(displayedName)).toEqual(Object.values(displayed));
  expect(displayedName("%FF")).toBe("\\xff");
});

test("any name survives an input field", () => {
  const names = ["b%FF", "a%0Ab%0D%C2%85", "%5Cxff", "a%5Cb%25FF", "%C3%BC"];
  const inputs = ["b\\xff", "a\\x0ab\\x0d\\xc2\\x85", "\\x5cxff", "a\\b%FF", "ü"];
  expect(names.map(inputOfName)).toEqual(inputs);
  expect(inputs.map(nameOfInput)).toEqual(names);
});

test("a slash in front belongs to the first part", () => {
  const above = (name: string): string[] =>
    name === "" ? [] : [name, ...above(parentOf(name, "/"))];
  expect(above("/registry/pods/web")).toEqual([
    "/registry/pods/web",
    "/registry/pods/",
    "/registry/",
  ]);
  expect(above("//a/")).toEqual(["//a/", "//"]);
  expect(above("/")).toEqual(["/"]);
});

test("names are split at each of the chosen separators", () => {
  const name = "app/session:user:17";
  expect(["/", ":", "/:"].map((each) => parentOf(name, each))).toEqual([
    "app/",
    "app/session:user:",
    "app/session:user:",
  ]);
  expect(["/", ":", "/:"].map((each) => childOf("", name, each))).toEqual([
    "app/",
    "app/session:",
    "app/",
  ]);
  expect(childOf("app/", name, "/")).toBe(name);
});
