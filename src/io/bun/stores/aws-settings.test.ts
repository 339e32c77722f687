import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { awsSettings } from "./aws-settings.ts";

const directory = mkdtempSync(join(tmpdir(), "cairn-aws-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));
const AWS_SHARED_CREDENTIALS_FILE = join(directory, "credentials");
const AWS_CONFIG_FILE = join(directory, "config");
const files = { AWS_SHARED_CREDENTIALS_FILE, AWS_CONFIG_FILE };

test("awsSettings reads the environment, then the profile's sections", () => {
  expect(awsSettings(files)).toContain("no credentials for S3");
  writeFileSync(
    AWS_SHARED_CREDENTIALS_FILE,
    "[default]\naws_access_key_id = one\naws_secret_access_key=s1\n\n[other]\naws_access_key_id = two\n" +
      "aws_secret_access_key = s/2+=\naws_session_token = t\n",
  );
  writeFileSync(
    AWS_CONFIG_FILE,
    "[default]\nregion=eu-west-1\n[profile other]\nregion = ap-south-1\n",
  );
  expect(awsSettings(files)).toEqual({
    accessKeyId: "one",
    secretAccessKey: "s1",
    region: "eu-west-1",
    endpoint: "",
  });
  expect(awsSettings({ ...files, AWS_PROFILE: "other" })).toEqual({
    accessKeyId: "two",
    secretAccessKey: "s/2+=",
    sessionToken: "t",
    region: "ap-south-1",
    endpoint: "",
  });
  const given = { AWS_ACCESS_KEY_ID: "three", AWS_SECRET_ACCESS_KEY: "s3", AWS_REGION: "here" };
  expect(awsSettings({ ...files, ...given, AWS_ENDPOINT_URL: "http://127.0.0.1:9" })).toEqual({
    accessKeyId: "three",
    secretAccessKey: "s3",
    region: "here",
    endpoint: "http://127.0.0.1:9",
  });
});
