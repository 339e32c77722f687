import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { joinSecrets } from "./join-secrets.ts";

test.each(["utf8", "utf16le"])("a file in %s with a byte order mark is read", (encoding) => {
  const directory = mkdtempSync(join(tmpdir(), "cairn-secret-"));
  try {
    const path = join(directory, "secret");
    writeFileSync(path, "\ufeff0123456789abcdef\r\n", encoding);
    expect(joinSecrets({ "join-secret-file": path }).secrets).toEqual(["0123456789abcdef"]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
