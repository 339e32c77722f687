/** Lists everything that a member serves, and binds the cases to their transports. */
import { Hono } from "hono";
import { METHODS } from "../../../src/api/index.ts";
import { ROUTES } from "../../../src/api/json/index.ts";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { GrpcHealth } from "../../../src/http/index.ts";
import { OPERATIONS } from "../../../src/http/rest/index.ts";
import type { BoundCase, Case } from "./case.ts";
import { HTTP_CASES } from "./http-cases.ts";
import type { MeasuredMember } from "./measured-member.ts";
import { gatewayRequest, grpcCall, grpcRequest, methodRow } from "./requests.ts";
import { LAST_RPC_CASES, MAINTENANCE_CASES, PERIODIC_WORK_CASE, RPC_CASES } from "./rpc-cases.ts";

const LEASE_ALIAS = "/v3/kv/lease/";
const HEALTH_METHODS = new GrpcHealth(() => null).methods();

/** Returns the gRPC paths and HTTP routes of a member that has not served an HTTP request yet. */
export async function servedRoutes(member: MeasuredMember): Promise<string[]> {
  const routes = new Set([...METHODS, ...HEALTH_METHODS].map(({ path }) => path));
  // The member builds each of its routers for the first request that needs it, and adds each part with `route`.
  const { route } = Hono.prototype;
  Hono.prototype.route = function (prefix, part) {
    for (const each of part.routes) for (const name of namesOf(each)) routes.add(name);
    return route.call(this, prefix, part);
  };
  for (const path of ["/version", "/api/page.css"]) {
    const request = { method: "GET", path, headers: [], body: EMPTY_BYTES };
    const exchange = member.connection.request(request);
    await member.runUntil(() => exchange.isEnded);
  }
  Hono.prototype.route = route;
  return [...routes];
}

/** Returns the names of a route, one for each HTTP method that it serves. */
function namesOf({ method, path: given }: { method: string; path: string }): string[] {
  // The older paths of the gateway are aliases, with the same handlers.
  const path = given.replace(/^\/v3(?:alpha|beta)\//, "/v3/").replace(LEASE_ALIAS, "/v3/lease/");
  // This is the check of the Host and Origin headers, through which every request passes.
  if (path === "/*") return [];
  if (method !== "ALL") return [`${method} ${path}`];
  const operations = OPERATIONS.filter((each) => each.path.replace("{name}", "*") === path);
  if (operations.length > 0) return operations.map((each) => `${each.method} ${path}`);
  return [`${ROUTES.some(([known]) => known === path) ? "POST" : "GET"} ${path}`];
}

export function periodicWorkCase(): BoundCase {
  return rpcCases({ DeleteRange: [PERIODIC_WORK_CASE] })[0];
}

export function mainCases(): BoundCase[] {
  return [...rpcCases(RPC_CASES), ...healthCases(), ...httpCases()];
}

export function maintenanceCases(): BoundCase[] {
  return rpcCases(MAINTENANCE_CASES);
}

export function lastCases(): BoundCase[] {
  return rpcCases(LAST_RPC_CASES);
}

export function allCases(): BoundCase[] {
  return [...maintenanceCases(), ...mainCases(), ...lastCases()];
}

function tokenOf({ tokens }: MeasuredMember, { user = "root" }: Case<unknown>) {
  return user === null ? undefined : tokens.get(user);
}

function rpcCases(table: typeof RPC_CASES): BoundCase[] {
  return Object.entries(table).flatMap(([method, cases]) => {
    const { path, serverStream } = methodRow(method);
    const gatewayPaths = ROUTES.filter((route) => route[1] === path)
      .map(([each]) => each)
      .filter((each) => !each.startsWith(LEASE_ALIAS));
    return cases.flatMap((each, position) => {
      const bind = (route: string, encode): BoundCase => ({
        ...each,
        route,
        holdsResponse: !serverStream,
        request: async (member) =>
          encode([await each.request(member)].flat(), tokenOf(member, each)),
      });
      const overGateway = (target: string) =>
        bind(`POST ${target}`, (messages, token) =>
          gatewayRequest(method, target, messages, token),
        );
      return [
        bind(path, (messages, token) => grpcRequest(method, messages, token)),
        ...(position === 0 || each.gateway ? gatewayPaths.map(overGateway) : []),
      ];
    });
  });
}

function healthCases(): BoundCase[] {
  return ["Check", "List", "Watch"].map((name) => {
    const route = `/grpc.health.v1.Health/${name}`;
    const request = () => grpcCall(route, [EMPTY_BYTES]);
    const staysOpen = name === "Watch";
    return { name: "on the full store", route, request, holdsResponse: false, staysOpen };
  });
}

function httpCases(): BoundCase[] {
  return Object.entries(HTTP_CASES).flatMap(([route, cases]) =>
    cases.map((each) => ({
      holdsResponse: false,
      ...each,
      route,
      request: async (member: MeasuredMember) => {
        const [method, pattern] = route.split(" ");
        const { target, body = EMPTY_BYTES, headers = [] } = await each.request(member);
        if (!target.startsWith(pattern.replace("*", "")))
          throw new Error(`${target} is not ${route}`);
        const token = tokenOf(member, each);
        const login = token === undefined ? [] : ["authorization", token];
        return { method, path: target, headers: [...headers, ...login], body };
      },
    })),
  );
}
