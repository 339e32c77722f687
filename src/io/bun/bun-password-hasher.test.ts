import { expect, test } from "bun:test";
import { BunPasswordHasher } from "./bun-password-hasher.ts";

const hasher = new BunPasswordHasher();

function verify(password: string, hash: string): Promise<boolean> {
  return new Promise((done) => hasher.verify(password, hash, done));
}

test.each(["", "a", "a\0b", "é"])(
  "%j fits its own hash and no other password does",
  async (password) => {
    const hash = await new Promise<string>((done) => hasher.hash(password, 4, done));
    expect(await verify(password, hash)).toBe(true);
    expect(await verify("b", hash)).toBe(false);
  },
);

test("etcd's hash of the empty password is understood", async () => {
  const hash = "$2a$10$7RgbbypZtNw0t6xtA50E8egTYm40aC2FXSKEGkWnOahicMyamJ1wW";
  expect(await verify("", hash)).toBe(true);
  expect(await verify("a", hash)).toBe(false);
});

test("what is behind the 72nd byte does not count, as for hashes that older versions of etcd made", async () => {
  for (const [letter, count] of [
    ["x", 72],
    ["é", 36],
  ] as const) {
    const password = letter.repeat(count);
    const hash = await new Promise<string>((done) => hasher.hash(password, 4, done));
    expect(await verify(password + letter, hash)).toBe(true);
    expect(await verify(letter.repeat(count - 1), hash)).toBe(false);
  }
});

test("no password matches a malformed hash", async () => {
  for (const hash of ["", "a", "$2a$10$short"]) expect(await verify("a", hash)).toBe(false);
});
