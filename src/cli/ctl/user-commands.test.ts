import { expect, test } from "bun:test";
import { startMember } from "../../../test/support/reference-etcd.ts";
import { runControl } from "./run-control.ts";

test("user add --if-not-exists prints nothing if the user exists", async () => {
  await using cleanup = new AsyncDisposableStack();
  const member = cleanup.adopt(await startMember({ kind: "cairn" }), (each) => each.remove());
  const add = async (...flags: string[]): Promise<[number, string]> => {
    let text = "";
    const output = { write: (data: string) => (text += data) };
    const io = { stdin: new Blob([]).stream(), stdout: output, stderr: output };
    const words = ["user", "add", "ann", "--no-password", `--endpoints=${member.endpoint}`];
    return [await runControl([...words, ...flags], {}, io), text];
  };
  expect(await add("--if-not-exists")).toEqual([0, "User ann created\n"]);
  expect(await add("--if-not-exists")).toEqual([0, ""]);
  expect(await add()).toEqual([1, expect.stringContaining("user name already exists")]);
});
