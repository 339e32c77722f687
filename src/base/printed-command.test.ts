import { expect, test } from "bun:test";
import { bucketVariables, PRINTED_COMMAND, printedCommand } from "./printed-command.ts";
import { shellWord } from "./shell-word.ts";

test("a command gets the variables and flags of its target, as words of a shell", () => {
  const variables = { HIDDEN: "", SET: "a b", OMITTED: undefined };
  const flags = { endpoints: "/my store", user: "", key: undefined };
  expect(printedCommand("cairn ctl defrag", { variables, flags })).toBe(
    "HIDDEN= SET='a b' cairn ctl defrag --endpoints '/my store'",
  );
});

const ALL = {
  AWS_ENDPOINT_URL: "http://a",
  AWS_PROFILE: "test",
  AWS_SECRET_ACCESS_KEY: "secret",
  AZURE_STORAGE_ACCOUNT: "shop",
  STORAGE_EMULATOR_HOST: "g",
};

test.each([
  ["file:///archive", ALL, ""],
  ["s3://b", {}, "ETCD_ARCHIVE_ENDPOINT= AWS_ENDPOINT_URL_S3= AWS_ENDPOINT_URL= "],
  [
    "s3://b",
    ALL,
    "ETCD_ARCHIVE_ENDPOINT= AWS_ENDPOINT_URL_S3= AWS_ENDPOINT_URL=http://a AWS_PROFILE=test ",
  ],
  ["s3://b", { ETCD_ARCHIVE_ENDPOINT: "http://e" }, "ETCD_ARCHIVE_ENDPOINT=http://e "],
  ["gs://b", ALL, "ETCD_ARCHIVE_ENDPOINT= STORAGE_EMULATOR_HOST=g "],
  ["azblob://b", ALL, "ETCD_ARCHIVE_ENDPOINT= AZURE_STORAGE_ACCOUNT=shop "],
])("a command for %s with %j begins with %p", (address, environment, expected) => {
  const variables = bucketVariables(address, environment);
  expect(printedCommand("cairn", { variables })).toBe(`${expected}cairn`);
});

test.each(["/a. b/", "/a) b/", "/it's. a/"])("a command does not end inside of %p", (prefix) => {
  const command = `cairn ctl quota set ${shellWord(prefix)} SIZE`;
  const text = `Run: ${command}. Then check the member's disk.`;
  expect(PRINTED_COMMAND.exec(text)[0]).toBe(command);
});
