/** Certificates of members against where they come from. */
import { expect, jest, spyOn, test } from "bun:test";
import type { PeerCertificate } from "node:tls";
import { hostLookups, Nameservers } from "../io/dns/index.ts";
import { addressProblem, clientAddressProblem, type NameService } from "./client-address.ts";
import { fakeSocket } from "./testing/fake-certificates.ts";

const MEMBERS = ["m0.pods.test", "m1.pods.test", "m1.example"];

const names: NameService = {
  addressesOf: async (name) => {
    if (name === "m1.pods.test") return ["10.0.0.7"];
    if (name === "m1.example") return ["10.0.0.9", "10.0.0.1"];
    throw Object.assign(new Error("lookup failed"), {
      code: name === "silent" ? "EAI_AGAIN" : "ENOTFOUND",
    });
  },
  namesOf: async (address) => {
    if (address === "10.0.0.1") return ["deep.m1.example.", "m1.example."];
    throw new Error("no such host");
  },
};

const check = (subjectaltname: string | undefined, address = "10.0.0.1"): Promise<string | null> =>
  addressProblem({ subjectaltname, subject: {} } as PeerCertificate, address, MEMBERS, names);

test.each([
  [undefined, null],
  ["URI:spiffe://x", null],
  ["IP Address:10.0.0.1", null],
  ["IP Address:10.0.0.2", "x509: certificate is valid for 10.0.0.2, not 10.0.0.1"],
  ["DNS:m1.example", null],
  ["DNS:m2.example, IP Address:10.0.0.1", null],
  [
    "IP Address:10.0.0.2, IP Address:10.0.0.3",
    "x509: certificate is valid for 10.0.0.2, 10.0.0.3, not 10.0.0.1",
  ],
  [
    "DNS:m2.example, IP Address:10.0.0.2",
    'tls: "10.0.0.1" does not match any of DNSNames ["m2.example"]',
  ],
  ["DNS:m2.example", 'tls: "10.0.0.1" does not match any of DNSNames ["m2.example"]'],
  ["DNS:m2.example, DNS:m1.example, IP Address:10.0.0.2", null],
  [
    "DNS:m2.example, DNS:m3.example, IP Address:10.0.0.2",
    'tls: "10.0.0.1" does not match any of DNSNames ["m2.example" "m3.example"]',
  ],
  ["DNS:silent", 'tls: "10.0.0.1" does not match any of DNSNames ["silent"]'],
  ["DNS:*.example", null],
  ["DNS:*.m1.example", null],
  ["DNS:*.other", 'tls: "10.0.0.1" does not match any of DNSNames ["*.other"]'],
])("%p", async (subjectaltname, problem) => {
  expect(await check(subjectaltname)).toBe(problem);
});

test("an address in IPv6 form, and none", async () => {
  expect(await check("IP Address:10.0.0.1", "::ffff:10.0.0.1")).toBeNull();
  expect(await check("IP Address:10.0.0.1", "")).toContain("x509");
  expect(await check("IP Address:110.0.0.1", "1::ffff:10.0.0.1")).toContain("x509");
  expect(await addressProblem(null, "10.0.0.1", [], names)).toBeNull();
});

test("a wildcard stands for a member's host, which must lead to the address", async () => {
  expect(await check("DNS:*.pods.test", "10.0.0.7")).toBeNull();
  expect(await check("DNS:*.pods.test", "10.0.0.8")).toContain("does not match any of DNSNames");
  expect(await check("DNS:*.test", "10.0.0.7")).toContain("does not match any of DNSNames");
});

test("only silence about a name lets a certificate come again from where it was taken before", async () => {
  const again = (subjectaltname: string, wasTaken: boolean) =>
    addressProblem(
      { subjectaltname, subject: {} } as PeerCertificate,
      "10.0.0.1",
      MEMBERS,
      names,
      wasTaken,
    );
  expect(await again("DNS:silent", true)).toBeNull();
  expect(await again("DNS:silent", false)).toContain("does not match any of DNSNames");
  expect(await again("DNS:m2.example", true)).toContain("does not match any of DNSNames");
});

function connect(fingerprint256, subjectaltname, remoteAddress = "10.0.0.1", authorized = true) {
  const certificate = { fingerprint256, subjectaltname, subject: {} };
  return clientAddressProblem(fakeSocket(certificate, { remoteAddress, authorized }));
}

test("a socket's certificate is checked with the system's resolver, and with no needless lookup", async () => {
  using forward = spyOn(hostLookups, "addressesOf").mockImplementation(names.addressesOf);
  using reverse = spyOn(Nameservers.prototype, "reverse").mockImplementation(names.namesOf);
  expect(await connect("wildcard", "DNS:*.example")).toBeNull();
  expect(await connect("wrong", "DNS:m2.example")).toContain("does not match");
  expect(await connect("closed", "IP Address:10.0.0.1", null)).toEndWith("not ");
  expect(await connect("unverified", "DNS:m2.example", "10.0.0.1", false)).toBeNull();
  expect([forward.mock.calls, reverse.mock.calls]).toEqual([[["m2.example"]], [["10.0.0.1"]]]);
});

test("while lookups fail, the last 1,000 accepted pairs of certificate and address pass", async () => {
  using _ = spyOn(hostLookups, "addressesOf").mockImplementation(names.addressesOf);
  const passes = async (id, address) => (await connect(id, "DNS:silent", address)) === null;
  for (let id = 0; id <= 1000; id++) await connect(id, "DNS:m1.example");
  expect([await passes(0), await passes(1), await passes(1, "10.0.0.2")]).toEqual([
    false,
    true,
    false,
  ]);
  await connect(1, "DNS:m2.example");
  expect(await passes(1)).toBe(false);
});

test("only a certificate that was accepted before stops waiting for a lookup after a second", async () => {
  await connect("known", "IP Address:10.0.0.1");
  const lookup = Promise.withResolvers();
  using _ = spyOn(hostLookups, "addressesOf").mockReturnValue(lookup.promise);
  jest.useFakeTimers();
  const results = ["known", "new"].map((id) => connect(id, "DNS:m1.example"));
  jest.advanceTimersByTime(1000);
  jest.useRealTimers();
  lookup.resolve([]);
  expect(await Promise.all(results)).toEqual([null, expect.stringContaining("does not match")]);
});
