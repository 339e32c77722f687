/** Serves CPU profiles at the path of Go's net/http/pprof, with the logins of the HTTP API. */
import { Hono } from "hono";
import type { CallContext, EtcdError, RequestPolicy } from "../../api/index.ts";
import type { RequestInfo } from "../fetch/fetch-handler.ts";
import type { Part } from "../fetch/part.ts";
import { sizedResponse } from "../fetch/sized-response.ts";
import { topCaller } from "../pages/debug-top.ts";
import { Refusal } from "./answers.ts";
import { guardOf } from "./guard.ts";
import type { MemberCallParts } from "./member-calls.ts";
import { Users } from "./users.ts";

export interface ProfileOptions extends MemberCallParts {
  readonly policy: RequestPolicy;
  /** Names by which users call the member. */
  readonly ownNames: readonly string[];
  readonly access: {
    isOn(): boolean;
    refuseAdmin(context: CallContext): EtcdError | null;
  };
  /** Returns a profile in pprof's format, or null if another one is being recorded. */
  readonly record: (durationMs: number, signal: AbortSignal) => Promise<Uint8Array | null>;
}

const PROFILE_PATH = "/debug/pprof/profile";
const SECONDS_DEFAULT = 30;
const SECONDS_MAX = 300;

export function profilePart(options: ProfileOptions): Part {
  const part: Part = new Hono();
  const guard = guardOf(options.ownNames);
  const users = new Users(options);
  return part.all("/debug/pprof/*", async ({ req: { raw: request, path }, env }) => {
    const response = await guard(request, env, async () => {
      if (path !== PROFILE_PATH) {
        throw new Refusal(404, `cairn only has CPU profiles, at ${PROFILE_PATH}`);
      }
      if (request.method !== "GET") throw new Refusal(405, "use GET", { Allow: "GET" });
      await users.serve(request, env, async (context) => authorize(options, context, env));
      const profile = await options.record(secondsOf(request) * 1000, request.signal);
      if (profile === null) throw new Refusal(409, "another profile is being recorded");
      return sizedResponse(profile, 200, {
        "Content-Type": "application/octet-stream",
        "Content-Disposition": 'attachment; filename="profile"',
      });
    });
    return response.ok ? response : asPprofError(response);
  });
}

function authorize({ access }: ProfileOptions, context: CallContext, info: RequestInfo): void {
  if (access.isOn()) {
    const refused = access.refuseAdmin(context);
    if (refused !== null) throw refused;
  } else if (!topCaller(context, info).isTrusted) {
    throw new Refusal(
      403,
      "while authentication is disabled, profiles are only available to local clients and " +
        "clients with a verified certificate",
    );
  }
}

function secondsOf(request: Request): number {
  const text = new URL(request.url).searchParams.get("seconds") ?? `${SECONDS_DEFAULT}`;
  if (/^[1-9]\d*$/.test(text) && Number(text) <= SECONDS_MAX) return Number(text);
  throw new Refusal(400, `seconds must be a whole number from 1 to ${SECONDS_MAX}`);
}

/** Rewrites an error in the only form whose message `go tool pprof` prints. */
async function asPprofError(response: Response): Promise<Response> {
  const { error } = (await response.json()) as { error: string };
  const { status, headers } = response;
  headers.delete("Content-Length");
  headers.set("Content-Type", "text/plain; charset=utf-8");
  headers.set("X-Go-Pprof", "1");
  return sizedResponse(`${error}\n`, status, Object.fromEntries(headers));
}
