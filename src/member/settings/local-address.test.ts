import { expect, test } from "bun:test";
import { silentLogger } from "../../io/index.ts";
import { localAddressOf } from "./local-address.ts";

test.each([
  [["http://localhost:2380"], undefined],
  [["http://127.0.0.1:1", "http://0.0.0.0:1", "https://[::1]:1", "http://[::]:1"], undefined],
  [["http://m1.test:2380", "http://127.0.0.1:1", "http://192.0.2.7:2380"], "192.0.2.7"],
  [["http://[fe80::1%25eth0]:2380", "http://192.0.2.7:2380"], "192.0.2.7"],
  [["https://[2001:db8::5]:2380"], "2001:db8::5"],
] as const)("a member with %p dials from %p", (urls, address) => {
  expect(localAddressOf(urls, silentLogger)).toBe(address);
});
