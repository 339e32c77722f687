import { expect, test } from "bun:test";
import { errAuthNotEnabled, errInvalidAuthToken } from "../../api/index.ts";
import { connect } from "../public/index.ts";
import { NOT_LOGGED_IN } from "./cluster-caller.ts";

test.each([
  ["keeps its placeholder if authentication is disabled during its login", 1, NOT_LOGGED_IN],
  ["sends no token to etcd 3.4, which rejects all while authentication is off", 99, undefined],
])("a client with a user %s", async (_, rejections, expected) => {
  const served = [];
  const fail = ({ code, message }) => Response.json({ code, message }, { status: 400 });
  const fetch = async (url, { headers: { authorization } }) => {
    if (url.includes("/authenticate")) return fail(errAuthNotEnabled);
    if (url.includes("/kv/put")) {
      if (authorization && rejections-- > 0) return fail(errInvalidAuthToken);
      served.push(authorization);
    }
    return Response.json({ header: { revision: "2" }, leader: "1" });
  };
  await using kv = connect("http://127.0.0.1:1", { fetch, user: "ann", password: "secret" });
  await kv.put("a", "1");
  expect(served).toEqual([expected]);
});

test.each([
  ["only with a token, as by etcd 3.4.16, continues where it was denied", false, "put"],
  ["in any case fails after one retry", true, "DENIED"],
])("a first watch that is denied %s", async (_, isAlwaysDenied, expected) => {
  const starts = [];
  const header = { revision: "2" };
  const fail = ({ code, message }) => Response.json({ code, message }, { status: 400 });
  const stream = (result) => new Response(`${JSON.stringify({ result: { header, ...result } })}\n`);
  const fetch = async (url, { headers: { authorization }, body }) => {
    if (url.includes("/authenticate")) return fail(errAuthNotEnabled);
    if (url.includes("/range") && authorization && !isAlwaysDenied)
      return fail(errInvalidAuthToken);
    if (!url.includes("/watch")) return Response.json({ header, leader: "1" });
    starts.push(Number((await new Response(body).json()).create_request.start_revision ?? 0));
    if (!authorization) return stream({ events: [{ kv: { key: btoa("a"), mod_revision: "3" } }] });
    const cancel_reason = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
    return stream({ created: true, canceled: true, cancel_reason });
  };
  await using kv = connect("http://127.0.0.1:1", { fetch, user: "ann", password: "secret" });
  const outcome = await kv
    .watch("a")
    .next()
    .catch((error) => error);
  expect(outcome.code ?? outcome.value.type).toBe(expected);
  expect(starts).toEqual([0, 3]);
});
