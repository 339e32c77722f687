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
