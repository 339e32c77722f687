import { expect, test } from "bun:test";
import { startControlMember } from "./testing/control-member.ts";

test("a piped password loses its byte order mark, and is rejected in UTF-16", async () => {
  await using member = await startControlMember();
  const add = (input) => member.run("cairn user add root --interactive=false", input);
  for (const text of ["secret\r\n", "\ufeffsecret\r\n"]) {
    expect((await add(Buffer.from(text, "utf16le"))).stderr).toContain("not text in UTF-8");
  }
  expect(await add("\ufeffsecret\r\n")).toMatchObject({ code: 0, stderr: "" });
  await member.run("cairn auth enable");
  for (const input of ["secret\n", "\ufeffsecret\r\n"]) {
    expect((await member.run("cairn user list --user=root", input)).code).toBe(0);
  }
});
