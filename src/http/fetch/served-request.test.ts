import { expect, mock, test } from "bun:test";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { REQUEST_ENDED } from "./fetch-handler.ts";
import { ServedRequest } from "./served-request.ts";

const post = (onRoom = () => {}) =>
  new ServedRequest(true, "POST", "/a/../b?c", ["host", "member:2379"], onRoom);

test("headers and the URL read like those of the runtime's request", () => {
  const fields = ["host", "a", "accept", "b", "x", "", "accept", "c"];
  const { headers, url, body } = new ServedRequest(false, "GET", "/d/../e?f", fields, () => {});
  const pairs = [0, 2, 4, 6].map((at) => fields.slice(at, at + 2));
  const native = new Request("http://a/d/../e?f", { headers: pairs });
  expect([url, body]).toEqual([native.url, null]);
  for (const name of ["Host", "ACCEPT", "x", "absent"]) {
    expect(headers.get(name)).toBe(native.headers.get(name));
    expect(headers.has(name)).toBe(native.headers.has(name));
  }
  for (const each of [headers, native.headers]) {
    each.append("Host", "z");
    each.set("Accept", "d");
    each.delete("X");
  }
  expect([...headers]).toEqual([...native.headers]);
  expect([...headers.keys()]).toEqual(["accept", "host"]);
});

test("a body is full at 64 KiB, and has room again once it is read or canceled", async () => {
  const onRoom = mock();
  const { body } = post(onRoom);
  for (const bytes of [1, 65_534]) body.push(new Uint8Array(bytes));
  expect(body.isFull).toBe(false);
  body.push(new Uint8Array(2));
  await body.read();
  expect([body.isFull, onRoom.mock.calls.length]).toEqual([true, 0]);
  await body.read();
  expect([body.isFull, onRoom.mock.calls.length]).toEqual([false, 1]);
  await body.cancel();
  body.push(new Uint8Array(1 << 20));
  expect([body.isFull, onRoom.mock.calls.length]).toEqual([false, 2]);
  expect((await body.read()).done).toBe(true);
});

test.each([
  ["its reader", async ({ body }) => Buffer.concat(await Array.fromAsync(body))],
  ["the runtime's request", (request) => request.bytes()],
])("%s gets the whole body or an error, but never a part", async (_, read) => {
  for (const isComplete of [true, false]) {
    const request = post();
    const bytes = read(request);
    request.body.push(utf8("one "));
    await new Promise(setImmediate);
    request.body.push(utf8("two"));
    if (isComplete) request.body.close();
    if (isComplete) expect(utf8Text(await bytes)).toBe("one two");
    request.end();
    if (!isComplete) await expect(bytes).rejects.toMatchObject({ name: "AbortError" });
    expect(request.signal.reason).toBe(REQUEST_ENDED);
  }
});

test("a complete body stays readable when its client has left", async () => {
  const request = post();
  request.body.push(utf8("value"));
  request.body.close();
  request.end();
  expect(utf8Text((await request.body.read()).value)).toBe("value");
});
