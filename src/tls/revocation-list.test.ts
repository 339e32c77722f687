import { expect, test } from "bun:test";
import { der, derSequence, derTime } from "./der-writer.ts";
import { parseRevocationList, revocationProblem } from "./revocation-list.ts";
import { fakeCertificate, fakeRevocationList } from "./testing/fake-certificates.ts";

const pemOf = (list) => `-----BEGIN X509 CRL-----\n${list.toBase64()}\n-----END X509 CRL-----\n`;
const parse = (content) => parseRevocationList(Buffer.from(content));

test("a list is read with and without each of its optional fields", () => {
  const times = [1950, 2049, 2050].map((year) => Date.UTC(year, 10, 23, 14, 35, 46));
  for (const nextUpdateMs of [Infinity, ...times]) {
    const nextUpdate = nextUpdateMs < Infinity && derTime(nextUpdateMs);
    for (const hasVersion of [false, true]) {
      for (const serials of [[], ["01", "ff02", "7f"]]) {
        const list = fakeRevocationList("ca", serials, { nextUpdate, hasVersion });
        for (const parsed of [parse(list), parse(pemOf(list))]) {
          expect([[...parsed.serials], parsed.nextUpdateMs]).toEqual([serials, nextUpdateMs]);
        }
      }
    }
  }
});

test("all lists of a file count, for any issuer or only for their own", () => {
  const lists = ["ca", "other", "ca"].map((issuer, i) =>
    fakeRevocationList(issuer, [`0${i + 1}`], { nextUpdate: derTime(1000 * (i + 1)) }),
  );
  const parsed = parse(`# Each list follows a -----BEGIN line.\n${lists.map(pemOf).join("")}`);
  const revoked = (issuer, matchesIssuer) =>
    ["01", "02", "03", "04"].filter((serial) => {
      const certificate = fakeCertificate("ann", serial, fakeCertificate(issuer, "09"));
      return revocationProblem([certificate], parsed, matchesIssuer) !== null;
    });
  expect(revoked("ca")).toEqual(["01", "02", "03"]);
  expect(revoked("ca", true)).toEqual(["01", "03"]);
  expect(revoked("unknown", true)).toEqual([]);
  expect(parsed.nextUpdateMs).toBe(1000);
});

test("a truncated or malformed file is rejected", () => {
  const pem = pemOf(fakeRevocationList("ca", ["01"]));
  for (let end = "-----BEGIN ".length; end < pem.length - 1; end++) {
    for (const before of ["", pem, `# -----END X509 CRL-----\n${pem}`]) {
      expect(() => parse(before + pem.slice(0, end))).toThrow("it is truncated");
    }
  }
  for (const other of [fakeCertificate("ca", "01").raw, derSequence(derSequence())]) {
    expect(() => parse(other)).toThrow("not a revocation list");
  }
  const nextUpdate = der(0x18, Buffer.from("x20500101000000Z"));
  expect(() => parse(fakeRevocationList("ca", [], { nextUpdate }))).toThrow("invalid timestamp");
});
