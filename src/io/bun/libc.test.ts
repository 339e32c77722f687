import { afterAll, expect } from "bun:test";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needs } from "../../../test/support/marks.ts";
import { libc } from "./libc.ts";
import { datagramReceiver } from "./testing/datagram-receiver.ts";

const directory = mkdtempSync(join(tmpdir(), "cairn-libc-"));
afterAll(() => rmSync(directory, { recursive: true }));

const onLinux = needs("a Linux kernel").test;

onLinux("sendDatagram reaches a socket by its path, or by a name without a file", () => {
  for (const name of [join(directory, "notify.sock"), `@cairn-test-${process.pid}`]) {
    const receive = datagramReceiver(name);
    expect(receive()).toBeNull();
    expect(libc()?.sendDatagram(name, new TextEncoder().encode("READY=1"))).toBe(true);
    expect(receive()).toBe("READY=1");
    expect(receive()).toBeNull();
  }
});

onLinux("sendDatagram says when nobody is there", () => {
  const data = new Uint8Array([1]);
  expect(libc()?.sendDatagram(join(directory, "missing"), data)).toBe(false);
  expect(libc()?.sendDatagram("", data)).toBe(false);
  expect(libc()?.sendDatagram("x".repeat(200), data)).toBe(false);
});

onLinux("isOnlyDescriptor notices another descriptor of the same file", () => {
  const path = join(directory, "shared");
  const [one, other] = [openSync(path, "w+"), openSync(path, "r")];
  expect(libc().isOnlyDescriptor(one)).toBe(false);
  closeSync(other);
  expect(libc().isOnlyDescriptor(one)).toBe(true);
  closeSync(one);
});
