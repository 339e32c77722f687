import { expect, test } from "bun:test";
import { errPermissionDenied, errUserEmpty } from "../../api/index.ts";
import { silentLogger } from "../../io/index.ts";
import { createApplication } from "../pages/application.ts";
import { profilePart } from "./profile.ts";

const PATH = "/debug/pprof/profile";
const REMOTE = { peerAddress: "10.0.0.1:1" };

/** The token of a user is its name. */
function open(hasAuthentication = false) {
  const durations = [];
  const refuseAdmin = ({ token }) =>
    token === "root" ? null : token === null ? errUserEmpty : errPermissionDenied;
  const record = async (durationMs) => Uint8Array.of(durations.push(durationMs));
  const access = { isOn: () => hasAuthentication, refuseAdmin };
  const handler = createApplication([profilePart({ ownNames: [], access, record })], silentLogger);
  const get = (target, { method, ...headers } = {}, info = {}) =>
    handler(
      new Request(`http://localhost${target}`, {
        method,
        headers: { host: "localhost", ...headers },
      }),
      { target, peerAddress: "127.0.0.1:1", peerName: "", isVerified: false, ...info },
    );
  return { durations, get, status: async (...request) => (await get(...request)).status };
}

test("records for the given time, or for 30 seconds", async () => {
  const { durations, status } = open();
  for (const query of ["", "?seconds=1", "?seconds=300"])
    expect(await status(PATH + query)).toBe(200);
  for (const text of ["", "0", "-1", "1.5", "301", "1e2", "5s"]) {
    expect(await status(`${PATH}?seconds=${text}`)).toBe(400);
  }
  for (const method of ["HEAD", "POST"]) expect(await status(PATH, { method })).toBe(405);
  expect(durations).toEqual([30_000, 1000, 300_000]);
});

test("without authentication, needs a local connection or a verified certificate", async () => {
  const { durations, status } = open();
  expect(await status(PATH, {}, REMOTE)).toBe(403);
  expect(durations).toEqual([]);
  expect(await status(PATH, {}, { ...REMOTE, isVerified: true })).toBe(200);
});

test("with authentication, needs the role root, also over a local connection", async () => {
  const { durations, status } = open(true);
  expect(await status(PATH)).toBe(401);
  expect(await status(PATH, { authorization: "ann" })).toBe(403);
  expect(durations).toEqual([]);
  expect(await status(PATH, { authorization: "root" }, REMOTE)).toBe(200);
});

test.each([
  { origin: "https://other.example" },
  { "sec-fetch-site": "cross-site" },
  { host: "rebound.example" },
])("refuses a page of another origin: %j", async (headers) => {
  const { durations, status } = open();
  expect([await status(PATH, headers), durations]).toEqual([403, []]);
});

test.each(["", "/", "/heap", "/goroutine", "/trace"])(
  "/debug/pprof%s says which profile exists, in the form that pprof prints",
  async (name) => {
    const response = await open().get(`/debug/pprof${name}`);
    expect([response.status, response.headers.get("x-go-pprof")]).toEqual([404, "1"]);
    expect(response.headers.get("content-type")).toBe("text/plain; charset=utf-8");
    expect(await response.text()).toBe(`cairn only has CPU profiles, at ${PATH}\n`);
  },
);
