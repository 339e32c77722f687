import { expect, test } from "bun:test";
import { MESSAGE_FIELDS, RPCS } from "../../../api/index.ts";
import { utf8 } from "../../../base/bytes.ts";
import { GrpcProxy } from "./grpc-proxy.ts";
import { Namespace } from "./namespace.ts";

test("the keys of a lease are those within the namespace", () => {
  const keys = ["ns/a", "other", "ns", "ns/"].map(utf8);
  const answer = new Namespace(utf8("ns/")).response("/etcdserverpb.Lease/LeaseTimeToLive", {
    keys,
  });
  expect(answer).toEqual({ keys: ["a", ""].map(utf8) });
});

/** Methods whose keys the proxy rewrites. `WatchStream` does that for Watch. */
const REWRITTEN =
  `Range RangeStream Put DeleteRange Txn LeaseTimeToLive Lock Unlock Campaign Proclaim Leader Observe
  Resign KeyHistory RevisionAt PrefixQuotaList PrefixQuotaSet`.split(/\s+/);
/** Methods that concern the whole cluster, and are passed on unchanged. */
const PASSED =
  `Compact LeaseGrant LeaseRevoke LeaseKeepAlive LeaseLeases MemberAdd MemberRemove MemberUpdate MemberList
  MemberPromote Alarm Status Defragment Hash HashKV Snapshot MoveLeader Downgrade AuthEnable AuthDisable AuthStatus
  Authenticate UserAdd UserGet UserList UserDelete UserChangePassword UserGrantRole UserRevokeRole RoleAdd RoleGet
  RoleList RoleDelete RoleGrantPermission RoleRevokePermission SettingList SettingSet`.split(/\s+/);

const nameOf = ({ path }) => path.split("/").at(-1);
const namespace = new Namespace(utf8("ns/"));

/** Returns a message that has `key` in every field of bytes, except for values. */
function filled(type, key, depth = 0) {
  const fieldOf = ({ name, type }) => {
    if (type === "bytes") return utf8(name === "value" ? "value" : key);
    return type.startsWith("message:") && depth < 5
      ? filled(type.slice(8), key, depth + 1)
      : undefined;
  };
  const fields = MESSAGE_FIELDS[type].map((field) => {
    const value = fieldOf(field);
    return [field.name, field.repeated ? [value].filter(Boolean) : value];
  });
  return Object.fromEntries(fields);
}

test("every method is either rewritten or passed on", () => {
  expect([...REWRITTEN, ...PASSED, "Watch"].sort()).toEqual(RPCS.map(nameOf).sort());
});

test.each(RPCS.filter((row) => REWRITTEN.includes(nameOf(row))))(
  "every key of $path gains the namespace, and loses it again",
  ({ path, requestType, responseType }) => {
    expect(namespace.request(path, filled(requestType, "k"))).toEqual(filled(requestType, "ns/k"));
    const { archive, archive_endpoint, has_namespace, ...response } = namespace.response(
      path,
      filled(responseType, "ns/k"),
    );
    expect(response).toEqual(filled(responseType, "k"));
  },
);

test("the methods of the whole cluster are passed on unchanged", () => {
  for (const { path, requestType, responseType } of RPCS.filter((row) =>
    PASSED.includes(nameOf(row)),
  )) {
    expect(namespace.request(path, filled(requestType, "k"))).toEqual(filled(requestType, "k"));
    expect(namespace.response(path, filled(responseType, "k"))).toEqual(filled(responseType, "k"));
  }
});

test.each([
  ["/v3lockpb.Lock/Lock", "name"],
  ["/v3electionpb.Election/Leader", "name"],
  ["/cairnpb.Settings/PrefixQuotaSet", "prefix"],
])("%s stays in the namespace with an empty %s", (path, field) => {
  expect(namespace.request(path, { [field]: utf8("") })).toEqual({ [field]: utf8("ns/") });
});

test.each(["Proclaim", "Resign"])("%s stays in the namespace with an empty name", (name) => {
  const leader = { name: utf8(""), key: utf8("/7") };
  expect(namespace.request(`/v3electionpb.Election/${name}`, { leader })).toEqual({
    leader: { name: utf8("ns/"), key: utf8("ns//7") },
  });
});

test.each(RPCS.filter((row) => row.serverStream && REWRITTEN.includes(nameOf(row))))(
  "the proxy applies its namespace to the stream of $path",
  async (row) => {
    const [request, response] = [Promise.withResolvers(), Promise.withResolvers()];
    const stream = async (_path, { onMessage }) => ({
      send: request.resolve,
      pause() {},
      endSending: () => onMessage(filled(row.responseType, "ns/k")),
    });
    const proxy = new GrpcProxy({
      client: { stream },
      clock: { monotonicMs: () => 0 },
      namespace: utf8("ns/"),
    });
    const call = { context: {}, send: response.resolve, onDrain() {}, onAbort() {} };
    proxy.handlerOf(row)(filled(row.requestType, "k"), call);
    expect(await request.promise).toEqual(filled(row.requestType, "ns/k"));
    expect(await response.promise).toEqual(filled(row.responseType, "k"));
  },
);

test("the quotas of others and the address of the archive are hidden", () => {
  const quotas = ["ns/a", "other", "ns", "ns/"].map((prefix) => ({ prefix: utf8(prefix) }));
  expect(namespace.response("/cairnpb.Settings/PrefixQuotaList", { quotas })).toEqual({
    quotas: [{ prefix: utf8("a") }, { prefix: utf8("") }],
  });
  const place = { archive: "s3://bucket", archive_endpoint: "https://store.example" };
  expect(namespace.response("/cairnpb.History/RevisionAt", place)).toEqual({
    archive: "",
    archive_endpoint: "",
    has_namespace: true,
  });
});
