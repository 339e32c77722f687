import { afterAll, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { platformFiles } from "../../io/bun/index.ts";
import { writeCertificates } from "./certificate-files.ts";

const directory = mkdtempSync(join(tmpdir(), "cairn-certificate-files-"));
afterAll(() => rmSync(directory, { recursive: true }));

test("the name of a new certificate is durable", () => {
  using syncs = spyOn(platformFiles, "syncDirectory");
  writeCertificates(join(directory, "ca.crt"), ["certificate"]);
  expect(syncs.mock.calls).toEqual([[directory]]);
});
