import { expect, test } from "bun:test";
import { expiriesOf } from "./prepare-tls.ts";

test.each([
  [false, ["client", "peer"]],
  [true, ["client"]],
])("with automatic certificates (%p), the expiries of %j count", (skipVerify, expected) => {
  const both = { files: { skipVerify }, material: { expiries: new Map([["certificate", 0]]) } };
  expect(expiriesOf({ client: both, peer: both }).map(({ side }) => side)).toEqual(expected);
});
