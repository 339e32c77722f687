import { expect, test } from "bun:test";
import { EtcdError } from "../api/index.ts";
import { planCall } from "./grpc/call-plan.ts";
import { callContext } from "./json/call-context.ts";
import { pageContext } from "./pages/page-context.ts";

const INFO = { target: "/", peerName: "ann" };

test.each([
  [[], null, "ann"],
  [["token", "a", "token", "b"], "a", "ann"],
  [["authorization", "Bearer a", "authorization", "b"], "a", "ann"],
  [["authorization", "b", "token", "Bearer a"], "a", "ann"],
  [["grpcgateway-accept", "*/*"], null, ""],
])(
  "the gRPC metadata %j gives the token %p and the certificate name %p",
  (fields, token, peerName) => {
    const head = { method: "POST", contentType: "application/grpc", fields, field: () => null };
    const { context } = planCall(head, { find: () => ({ method: {} }) }, { name: "ann" });
    expect(context).toMatchObject({ token, peerName, viaGateway: peerName === "" });
  },
);

test.each([
  [{}, null],
  [{ "grpc-metadata-authorization": "a" }, "a"],
  [{ "grpc-metadata-authorization": "b", authorization: "Bearer a" }, "a"],
  [{ authorization: "b", "grpc-metadata-token": "a" }, "a"],
])(
  "the headers %j give the token %p, and a certificate counts only on request",
  (fields, token) => {
    const headers = new Headers(fields);
    expect(callContext(headers, INFO)).toMatchObject({ token, peerName: "ann", viaGateway: true });
    expect(pageContext({ headers }, INFO)).toMatchObject({
      token,
      peerName: "ann",
      viaGateway: false,
    });
  },
);

test("a page gets an error instead of a caller if the headers are invalid", () => {
  const headers = new Headers({ "grpc-timeout": "x" });
  expect(pageContext({ headers }, INFO)).toBeInstanceOf(EtcdError);
});
