import { expect, test } from "bun:test";
import { until } from "../../../test/support/until.ts";
import { errPermissionDenied } from "../../api/index.ts";
import { testApplication } from "../testing/application.ts";

test("the rejection of a stream is reported for the log", async () => {
  const noted = [];
  const rejections = { note: (method, _caller, error) => noted.push([method, error]) };
  const app = testApplication({ rejections });
  const response = app.post("/v3/watch", '{"create_request":{"key":"Zm9v"}}');
  await until(() => app.fake.streams.length > 0);
  app.fake.streams[0].call.fail(errPermissionDenied);
  await response;
  expect(noted).toEqual([["/etcdserverpb.Watch/Watch", errPermissionDenied]]);
});
