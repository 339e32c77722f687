import { expect, test } from "bun:test";
import { nameProblem } from "./allowed-names.ts";
import { fakeSocket } from "./testing/fake-certificates.ts";

const REJECTED = "client certificate authentication failed";
const NAMES = { allowedCommonNames: ["a", "b"] };
const HOSTS = { allowedHostnames: ["a", "b"] };

test.each([
  [NAMES, { subject: { CN: "b" } }, null],
  [NAMES, { subject: { CN: "bb" }, subjectaltname: "DNS:b" }, REJECTED],
  [NAMES, { subject: { CN: ["x", "y", "b"] } }, null],
  [NAMES, { subject: { CN: ["b", "x"] } }, REJECTED],
  [NAMES, { subject: {} }, REJECTED],
  [NAMES, {}, REJECTED],
  [HOSTS, { subject: {}, subjectaltname: "DNS:x, DNS:b" }, null],
  [HOSTS, { subject: { CN: "b" }, subjectaltname: "DNS:x" }, REJECTED],
  [HOSTS, { subject: { CN: "b" }, subjectaltname: "IP Address:10.0.0.1" }, REJECTED],
  [HOSTS, { subject: { CN: "b" } }, REJECTED],
])("%j and the certificate %j", (files, certificate, expected) => {
  expect(nameProblem(fakeSocket(certificate), files)).toBe(expected);
  const unverified = fakeSocket(certificate, { authorized: false });
  expect(nameProblem(unverified, files)).toBe(REJECTED);
  expect(nameProblem(unverified, {})).toBeNull();
});
