// Addresses, variables and profiles. No request is sent.

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RetryingStore } from "../../retrying-store.ts";
import { SeededRandom } from "../../testing/seeded-random.ts";
import { SimClock } from "../../testing/sim-clock.ts";
import { azureSettings } from "./azure/azure-settings.ts";
import { cleanedAddress, parseBucketAddress } from "./bucket-address.ts";
import { openObjectStore } from "./open-object-store.ts";
import { fetchAwsCredentials } from "./s3/aws-credentials.ts";
import { readAwsProfile } from "./s3/aws-profile.ts";
import { s3Settings } from "./s3/s3-settings.ts";

const HOME = mkdtempSync(join(tmpdir(), "cairn-aws-"));
afterAll(() => rmSync(HOME, { recursive: true, force: true }));

test.each([
  ["s3://bucket", ""],
  ["s3://bucket?region=a", ""],
  ["s3://bucket//a/b/?region=a", "a/b/"],
  ["s3://bucket/why?", "why?/"],
  ["s3://bucket/a?b=c/", "a?b=c/"],
  ["s3://bucket/a%20b", "a%20b/"],
])("%s has the prefix %j", (address, prefix) => {
  expect(parseBucketAddress(address)).toMatchObject({ bucket: "bucket", prefix });
});

test.each([
  ...["", "/tmp/x", "file://x", "s3://", "s3://ab", "http://a/b"].map((url) => [
    url,
    "",
    "is neither",
  ]),
  ["s3://bucket/a/../b", "", "must not contain"],
  ["s3://bucket?see=AES256", "", 'unknown parameter "see"'],
  ["gs://bucket?sse=AES256", "", "gs:// accepts kms-key"],
  ["s3://bucket?region=a&region=b", "", "given twice"],
  ["s3://bucket?kms-key=", "", "invalid value"],
  ["s3://bucket?region=a/b", "", "not an AWS region"],
  ["s3://a--use1-az4--x-s3", "", "S3 Express"],
  ["s3://bucket?sse=yes", "", "must be one of"],
  ["s3://bucket?sse=AES256&kms-key=k", "", "cannot be used with"],
  ["s3://bucket?addressing=host", "", "path or virtual"],
  ["s3://bucket?addressing=virtual", "http://127.0.0.1:9", "not an IP address"],
  ["gs://bucket", "ftp://store.test", "http:// or https://"],
  ["azblob://bucket", "", "no storage account"],
  ["azblob://bucket?account=other.test/a", "", "not a valid storage account name"],
  ["azblob://bucket", "https://store.test?sig=secret", "without a query"],
])("%j with the endpoint %j is rejected", (address, endpoint, message) => {
  expect(openObjectStore(address, endpoint, { HOME })).toContain(message);
});

test.each([
  ["s3://bucket", "", "https://bucket.s3.us-east-1.amazonaws.com"],
  ["s3://my.bucket", "", "https://s3.us-east-1.amazonaws.com/my.bucket"],
  ["s3://bucket?addressing=path", "", "https://s3.us-east-1.amazonaws.com/bucket"],
  ["s3://bucket?region=cn-north-1", "", "https://bucket.s3.cn-north-1.amazonaws.com.cn"],
  ["s3://bucket?region=us-gov-west-1", "", "https://bucket.s3.us-gov-west-1.amazonaws.com"],
  ["s3://bucket", "store.test:9000", "https://store.test:9000/bucket"],
  ["s3://bucket", "http://bucket.test/s3/", "http://bucket.test/s3/bucket"],
  ["s3://bucket?addressing=virtual", "store.test", "https://bucket.store.test"],
  ["s3://bucket?addressing=virtual", "bucket.store.test", "https://bucket.store.test"],
])("%s with the endpoint %j is at %s", (address, endpoint, bucketUrl) => {
  expect(s3Settings(parseBucketAddress(address), endpoint, { HOME })).toMatchObject({ bucketUrl });
});

test.each([
  ["s3://bucket/a", "store.test", "https://store.test/bucket/a/"],
  ["gs://bucket/a", "store.test", "https://store.test/storage/v1/b/bucket/o/a/"],
  ["azblob://bucket/a?account=one", "", "https://one.blob.core.windows.net/bucket/a/"],
])("the location of %s with the endpoint %j is %s", (address, endpoint, location) => {
  const backend = openObjectStore(address, endpoint, { HOME });
  expect(new RetryingStore(backend, new SimClock(), new SeededRandom(1)).location()).toBe(location);
});

test("AWS settings come from the environment, and then from the profile", async () => {
  const files = {
    AWS_SHARED_CREDENTIALS_FILE: join(HOME, "credentials"),
    AWS_CONFIG_FILE: join(HOME, "config"),
    AWS_EC2_METADATA_DISABLED: "true",
  };
  const resolve = async (variables) => {
    const environment = { ...files, ...variables };
    const profile = await readAwsProfile(environment);
    const { region } = s3Settings(
      parseBucketAddress("s3://bucket"),
      "",
      environment,
      profile.location,
    );
    const { credentials } = await fetchAwsCredentials(environment, profile, region);
    return [region, ...Object.values(credentials)];
  };
  await expect(resolve({})).rejects.toThrow("credentials does not exist");
  writeFileSync(
    files.AWS_SHARED_CREDENTIALS_FILE,
    "[default]\naws_access_key_id = one\naws_secret_access_key=s1\n\n" +
      "[other]\naws_access_key_id = two\naws_secret_access_key = s/2+=\naws_session_token = t\n",
  );
  writeFileSync(
    files.AWS_CONFIG_FILE,
    "[default]\nregion=eu-west-1\n[profile other]\nregion = ap-south-1\n",
  );
  expect(await resolve({})).toEqual(["eu-west-1", "one", "s1", undefined]);
  expect(await resolve({ AWS_PROFILE: "other" })).toEqual(["ap-south-1", "two", "s/2+=", "t"]);
  const given = { AWS_ACCESS_KEY_ID: "three", AWS_SECRET_ACCESS_KEY: "s3", AWS_REGION: "here" };
  expect(await resolve({ ...given, AWS_PROFILE: "other" })).toEqual([
    "here",
    "three",
    "s3",
    undefined,
  ]);
  await expect(resolve({ AWS_PROFILE: "typo" })).rejects.toThrow(
    "typo: the profile does not exist",
  );
  expect(await resolve({ AWS_DEFAULT_PROFILE: "other" })).toContain("two");
});

function profileOf(config) {
  const AWS_CONFIG_FILE = join(HOME, "profile");
  writeFileSync(AWS_CONFIG_FILE, config);
  return readAwsProfile({ HOME, AWS_CONFIG_FILE });
}

test.each([
  [
    "endpoint_url = a.test\nservices = own\n[services own]\ns3 =\n  endpoint_url = b.test",
    "b.test/bucket",
  ],
  ["endpoint_url = a.test\ns3 =\n  addressing_style = virtual", "bucket.a.test"],
  ["endpoint_url = 127.0.0.1\ns3 =\n  addressing_style = virtual", "127.0.0.1/bucket"],
  [
    "endpoint_url = a.test\nignore_configured_endpoint_urls = true",
    "bucket.s3.us-east-1.amazonaws.com",
  ],
  [
    "use_fips_endpoint = true\nuse_dualstack_endpoint = true",
    "bucket.s3-fips.dualstack.us-east-1.amazonaws.com",
  ],
])("with the profile %j, the bucket is at %s", async (settings, url) => {
  const profile = await profileOf(`[default]\n${settings}`);
  expect(s3Settings(parseBucketAddress("s3://bucket"), "", {}, profile.location).bucketUrl).toBe(
    `https://${url}`,
  );
});

test("an Azure account comes from the address, a variable or a connection string", () => {
  const resolve = (query, environment) =>
    azureSettings(parseBucketAddress(`azblob://etcd${query}`), "", environment);
  expect(resolve("?account=one", { AZURE_STORAGE_ACCOUNT: "two" })).toEqual({
    containerUrl: "https://one.blob.core.windows.net/etcd",
    staticCredentials: null,
  });
  const AZURE_STORAGE_CONNECTION_STRING =
    "DefaultEndpointsProtocol=https;AccountName=two;AccountKey=aw==;EndpointSuffix=core.chinacloudapi.cn";
  expect(resolve("", { AZURE_STORAGE_CONNECTION_STRING })).toEqual({
    containerUrl: "https://two.blob.core.chinacloudapi.cn/etcd",
    staticCredentials: { kind: "key", account: "two", key: "aw==" },
  });
  expect(resolve("?account=one", { AZURE_STORAGE_CONNECTION_STRING })).toContain("two, not one");
});

test.each([
  ["s3://bucket/prod//db", "s3://bucket/prod/db"],
  ["gs://bucket/a\\/b\\c?kms-key=d//e", "gs://bucket/a/b/c?kms-key=d//e"],
  ["s3://bucket/a//b?c=d/", "s3://bucket/a/b?c=d/"],
  ["file:///a//b", "file:///a//b"],
])("%s is cleaned to %s", (address, cleaned) => {
  expect(cleanedAddress(address)).toBe(cleaned);
});
