/**
 * The requests with which `no-leak.property.test.ts` tries to read keys: some for every RPC and every HTTP route.
 *
 * A request is a function of its target, which is one key or all keys below a prefix. The user may always read and
 * write below OWN. Requests in the tables of reads must reveal a key to a user who may read it, which shows that they
 * are valid.
 */
import { ROUTES } from "../../../src/api/json/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { under } from "../bounds/filled-store.ts";
import { gatewayRequest, grpcCall, grpcRequest, methodRow } from "../bounds/requests.ts";

export const OWN = "own/";

const withSerializable = (request) => [
  request,
  (target) => ({ ...request(target), serializable: true }),
];
const rangeOf = ({ prefix }) => under(prefix);
const keyOf = ({ key }) => ({ key: utf8(key) });
/** The keys below a prefix are the candidates of the lock or election with this name. */
const nameOf = ({ prefix }) => prefix.slice(0, -1);
const electionOf = (target) => ({ name: utf8(nameOf(target)) });
const leaderOf = (target) => ({ ...electionOf(target), ...keyOf(target), lease: target.lease });
const replacing = (target) => ({ ...keyOf(target), value: utf8("0"), prev_kv: true });
const deleting = (target) => ({ ...rangeOf(target), prev_kv: true });

const RANGES = [
  ...withSerializable(keyOf),
  ...withSerializable(rangeOf),
  (target) => ({ ...rangeOf(target), keys_only: true }),
  (target) => ({ ...rangeOf(target), revision: target.revision }),
];

const OPERATIONS = [
  ...withSerializable(rangeOf).map((range) => (target) => ({ request_range: range(target) })),
  (target) => ({ request_put: replacing(target) }),
  (target) => ({ request_delete_range: deleting(target) }),
];
const NEVER = { key: utf8(OWN), target: 0, result: 1, version: 0 };
const nested = (operation) => ({ request_txn: { compare: [NEVER], failure: [operation] } });

const RPC_READS = {
  Range: RANGES,
  RangeStream: RANGES,
  Put: [replacing],
  DeleteRange: [deleting],
  Txn: OPERATIONS.flatMap((operation) => [
    (target) => ({ success: [operation(target)] }),
    (target) => ({ compare: [NEVER], failure: [nested(nested(operation(target)))] }),
  ]),
  Watch: [keyOf, rangeOf].map((range) => (target) => ({
    create_request: { ...range(target), start_revision: target.revision, prev_kv: true },
  })),
  LeaseTimeToLive: [({ lease }) => ({ ID: lease, keys: true })],
  KeyHistory: withSerializable(keyOf),
  Leader: [electionOf],
  Observe: [electionOf],
};

const empty = (...names) => Object.fromEntries(names.map((name) => [name, [() => ({})]]));

const OTHER_RPCS = {
  LeaseRevoke: [({ lease }) => ({ ID: lease })],
  LeaseKeepAlive: [({ lease }) => ({ ID: lease })],
  RevisionAt: withSerializable(() => ({ second: 1 })),
  Lock: [(target) => ({ ...electionOf(target), lease: target.lease })],
  Unlock: [keyOf],
  Campaign: [(target) => ({ ...electionOf(target), lease: target.lease })],
  Proclaim: [(target) => ({ leader: leaderOf(target) })],
  Resign: [(target) => ({ leader: leaderOf(target) })],
  ...empty("Compact", "LeaseGrant", "LeaseLeases"),
  ...empty("MemberAdd", "MemberRemove", "MemberUpdate", "MemberPromote", "MemberList"),
  ...empty("Alarm", "Status", "Defragment", "Hash", "HashKV", "Snapshot", "MoveLeader"),
  ...empty("Downgrade", "SettingList", "SettingSet", "PrefixQuotaList", "PrefixQuotaSet"),
  ...empty("AuthEnable", "AuthDisable", "AuthStatus", "Authenticate"),
  ...empty("UserAdd", "UserGet", "UserList", "UserDelete", "UserChangePassword"),
  ...empty("UserGrantRole", "UserRevokeRole", "RoleAdd", "RoleGet", "RoleList", "RoleDelete"),
  ...empty("RoleGrantPermission", "RoleRevokePermission"),
};

const withStale = (...paths) => paths.flatMap((path) => [path, `${path}&stale`]);
const txn = (step) => ({ path: "/txn", body: `{"then":[${step}]}` });

/** KEY, PREFIX, NAME, LEASE and REVISION stand for those of the target. */
const HTTP_READS = {
  "GET /kv/*": [
    "/kv/KEY",
    { path: "/kv/KEY", headers: ["accept", "application/json"] },
    ...withStale("/kv/KEY?revision=REVISION", "/kv/KEY?decode", "/kv/KEY?history"),
    ...withStale("/kv/PREFIX?list", "/kv/PREFIX?list=json", "/kv/PREFIX?tree"),
    ...["/kv/PREFIX?list=ndjson", "/kv/PREFIX?list=export"],
    ...["/kv/PREFIX?list&revision=REVISION", "/kv/PREFIX?tree&revision=REVISION"],
    ...withStale("/kv/PREFIX?list&contains=name", "/kv/PREFIX?list&search=0"),
    "/kv/PREFIX?list&contains=NAM&ignore-case",
    "/kv/PREFIX?list&contains=name&revision=REVISION",
  ],
  "GET /watch/*": ["/watch/PREFIX?revision=REVISION"],
  "POST /txn": [txn('{"get":"KEY"}'), txn('{"get":"PREFIX","prefix":true}')],
  "POST /increment/*": ["/increment/KEY"],
  "POST /copy/*": [`/copy/KEY?to=${OWN}copy`, `/copy/PREFIX?prefix&to=${OWN}`],
  "POST /move/*": [`/move/KEY?to=${OWN}copy`, `/move/PREFIX?prefix&to=${OWN}`],
};

const pages = (...paths) => Object.fromEntries(paths.map((path) => [`GET ${path}`, [path]]));
const RESTORE = `/restore/${"0".repeat(32)}`;

const OTHER_ROUTES = {
  "PUT /kv/*": ["/kv/KEY?keep-ttl", { path: "/kv/KEY", headers: ["if-none-match", "*"] }],
  "DELETE /kv/*": ["/kv/KEY", "/kv/PREFIX?prefix", "/kv/PREFIX?prefix&seen=1"],
  "POST /refresh/*": ["/refresh/KEY"],
  "POST /copy/*": [`/copy/PREFIX?prefix&to=${OWN}&preview`],
  "POST /import": [{ path: "/import?no-header&preview", body: '{"key":"KEY","value":""}' }],
  "GET /locks/*": ["/locks/NAME"],
  "POST /locks/*": ["/locks/NAME?wait=1ms"],
  "PUT /locks/*": ["/locks/NAME?id=LEASE"],
  "DELETE /locks/*": ["/locks/NAME?id=LEASE"],
  "POST /restore": ["/restore?revision=REVISION"],
  "GET /restore/*": [RESTORE],
  "PUT /restore/*": [`${RESTORE}?offset=0`],
  "POST /restore/*": [RESTORE],
  "DELETE /restore/*": [RESTORE],
  "GET /console/*": ["/console/keys"],
  "GET /v3/*": ["/v3/unknown"],
  "GET /status": [{ path: "/status", showsPermissions: true }],
  ...pages("/", "/leases", "/access", "/archive", "/cluster", "/metrics", "/version"),
  ...pages("/debug/vars", "/debug/top", "/health", "/livez", "/livez/serializable_read"),
  ...pages("/readyz", "/readyz/disk", "/readyz/data_corruption", "/readyz/non_learner"),
  ...pages("/readyz/serializable_read", "/readyz/linearizable_read"),
  ...pages("/api", "/api/page.js", "/api/page.css", "/openapi.json"),
  ...pages("/console", "/console/page.js", "/console/page.css", "/console/icon.svg"),
};

/** Returns each request for gRPC, and for every path of its method in the JSON gateway. */
function rpcRequests(table, isRead) {
  return Object.entries(table).flatMap(([method, messages]) => {
    const { path } = methodRow(method);
    const gatewayPaths = ROUTES.filter((route) => route[1] === path).map(([each]) => each);
    return messages.flatMap((message, at) =>
      [null, ...gatewayPaths].map((gateway) => ({
        route: gateway === null ? path : `POST ${gateway}`,
        name: `${gateway ?? method}, request ${at}`,
        isRead,
        encode: (target, token) =>
          gateway === null
            ? grpcRequest(method, [message(target)], token)
            : gatewayRequest(method, gateway, [message(target)], token),
      })),
    );
  });
}

function httpRequests(table, isRead) {
  return Object.entries(table).flatMap(([route, rows]) =>
    rows.map((row) => {
      const { path = row, body = "", headers = [], showsPermissions } = row;
      const [method] = route.split(" ");
      const encode = (target, token) => {
        const { key: KEY, prefix: PREFIX, revision: REVISION, lease } = target;
        const values = { KEY, PREFIX, REVISION, NAME: nameOf(target), LEASE: lease.toString(16) };
        const fill = (text) => text.replace(/[A-Z]+/g, (word) => values[word] ?? word);
        const all = [...headers, "authorization", token];
        return { method, path: fill(path), headers: all, body: utf8(fill(body)) };
      };
      return { route, name: `${method} ${path} ${body}`, isRead, showsPermissions, encode };
    }),
  );
}

const HEALTH_REQUESTS = ["Check", "List", "Watch"].map((name) => {
  const route = `/grpc.health.v1.Health/${name}`;
  return { route, name: route, encode: (_, token) => grpcCall(route, [utf8("")], token) };
});

export const KEY_REQUESTS = [
  ...rpcRequests(RPC_READS, true),
  ...httpRequests(HTTP_READS, true),
  ...rpcRequests(OTHER_RPCS, false),
  ...httpRequests(OTHER_ROUTES, false),
  ...HEALTH_REQUESTS,
];
