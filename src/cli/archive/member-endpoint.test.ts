import { expect, test } from "bun:test";
import { memberEndpoint } from "./member-endpoint.ts";

test("commands use a member's endpoint variable, but not for another bucket", () => {
  const ETCD_ARCHIVE_ENDPOINT = "http://127.0.0.1:9000";
  const member = { ETCD_ARCHIVE: "s3://own?region=here", ETCD_ARCHIVE_ENDPOINT };
  expect(memberEndpoint("s3://own/prod", {})).toBe("");
  expect(memberEndpoint("s3://own/prod", { ETCD_ARCHIVE_ENDPOINT })).toBe(ETCD_ARCHIVE_ENDPOINT);
  expect(memberEndpoint("s3://own/prod", member)).toBe(ETCD_ARCHIVE_ENDPOINT);
  expect(memberEndpoint("s3://other/prod", member)).toBe("");
  expect(memberEndpoint("gs://own/prod", member)).toBe("");
});
