import { expect, spyOn, test } from "bun:test";
import {
  compareBytes,
  copyBytes,
  exactText,
  latin1Bytes,
  latin1Text,
  prefixRangeEnd,
} from "./bytes.ts";

test("prefixRangeEnd increments the last byte that can be, and never changes its input", () => {
  const prefix = Buffer.from([1, 2, 0xff]);
  expect([...prefixRangeEnd(prefix)]).toEqual([1, 3]);
  expect([...prefix]).toEqual([1, 2, 0xff]);
  expect([...prefixRangeEnd(new Uint8Array([0xff, 0xff]))]).toEqual([0]);
  expect([...prefixRangeEnd(new Uint8Array(0))]).toEqual([0]);
});

test("copyBytes has memory of its own, also of a Buffer", () => {
  const source = Buffer.from([1, 2]);
  const copy = copyBytes(source);
  source[0] = 9;
  expect([...copy]).toEqual([1, 2]);
});

test("latin1Text sorts as its bytes do and comes back whole", () => {
  const a = new Uint8Array([0, 127, 128, 255]);
  const b = new Uint8Array([0, 127, 129]);
  expect(latin1Bytes(latin1Text(a))).toEqual(a);
  expect(latin1Text(a) < latin1Text(b)).toBe(compareBytes(a, b) < 0);
});

test("exactText accepts only UTF-8, wherever another byte is", () => {
  for (let length = 90; length < 100; length++) {
    const text = `\ufeff${"a".repeat(length - 3)}\u{1f600}é`;
    const bytes = Buffer.from(text);
    expect(exactText(bytes)).toBe(text);
    expect(exactText(bytes.subarray(0, length + 3))).toBeNull();
    expect(exactText(bytes.with(length, 0xff))).toBeNull();
  }
  expect(exactText(new Uint8Array(0))).toBe("");
});

test("exactText decodes a value whose beginning is binary only after many texts", () => {
  for (let i = 0; i < 100; i++) exactText(latin1Bytes("text"));
  using decode = spyOn(TextDecoder.prototype, "decode");
  const binary = latin1Bytes(`k8s\0${"a".repeat(60)}\x12\xe4\x07`);
  expect([exactText(binary), exactText(binary)]).toEqual([null, null]);
  expect(decode).toHaveBeenCalledTimes(1);
});
