import { expect, test } from "bun:test";
import { errPermissionDenied, GrpcCode } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { WatchFixture } from "./testing/watch-fixture.ts";

// The user before and after the change is that of the stream's certificate or token. Only "reader" has a permission.
test.each([
  [true, "", "", "retry"],
  [true, "", "stranger", "retry"],
  [true, "", "reader", "event"],
  [true, "stranger", "stranger", "canceled"],
  [false, "", "", "canceled"],
  [false, "", "reader", "event"],
])(
  "a watch (Go client: %p) of %p, and then of %p, gets: %s",
  (isGoClient, before, after, outcome) => {
    let userName = before;
    const access = {
      identify: () => ({ userName }),
      refuse: () => null,
      refuseUser: (user) => (user === "reader" ? null : errPermissionDenied),
    };
    const fixture = new WatchFixture({ access });
    const call = fixture.open(Infinity, { isGoClient });
    call.request({ create_request: { key: utf8("k") } });
    call.take();
    userName = after;
    fixture.server.review(null);
    fixture.commit([{ key: utf8("k"), value: utf8("secret") }]);
    fixture.settle();
    const received = call.take().map(({ canceled }) => (canceled ? "canceled" : "event"));
    if (call.error?.code === GrpcCode.Unavailable) received.push("retry");
    expect(received).toEqual([outcome]);
  },
);

test("a watcher that loses its permission is reported with its key", () => {
  const access = {
    identify: () => ({ userName: "ann" }),
    refuse: () => null,
    refuseUser: () => errPermissionDenied,
  };
  const noted = [];
  const rejections = { note: (_method, _caller, error, { key }) => noted.push([error, key]) };
  const fixture = new WatchFixture({ access, rejections });
  fixture.open().request({ create_request: { key: utf8("k") } });
  fixture.server.review(null);
  fixture.settle();
  expect(noted).toEqual([[errPermissionDenied, utf8("k")]]);
});
