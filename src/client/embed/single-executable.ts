/**
 * Programs that are one executable. `bun build --compile` embeds the member's script, and the program runs a member by
 * starting itself with that script as a preload (`src/cli/application-member.ts`). Others need the package beside them.
 */
import { existsSync, lstatSync, readdirSync, realpathSync, statSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { PROGRAM_VARIABLE } from "../../base/embedding.ts";
import { EMBEDDED_PATH, memberScriptKey, OWN_EXECUTABLE } from "../../base/self-start.ts";
import { warnOnce } from "../index.ts";
import { MemberError } from "./member-error.ts";

/** Earlier versions may ignore the preload, and run the application again. */
const BUN_VERSION_MIN = "1.3.14";
/** Earlier versions ignore the sockets that are passed to an HTTP server (oven-sh/bun#35285). */
const BUN_VERSION_WITH_HTTP = "1.4.0";
/** This is global, because each entry of the package has its own copy of this module. */
const HAS_WARNED = Symbol.for("cairn-kv.warned-of-bun");
/** BUN_OPTIONS is split at spaces, so a path that has any is not used. */
const COMPILED_SCRIPT = /^\S*cairn-kv\/lib\/bun\/cairn\.js$/;

const runtime = globalThis as {
  readonly Bun?: { readonly main: string };
  readonly Deno?: { readonly build: { readonly standalone?: boolean } };
  readonly [key: symbol]: (() => string) | undefined;
};

/** Returns the path of the member's script inside of this executable, or null. */
export function embeddedScript(): string | null {
  if (!EMBEDDED_PATH.test(runtime.Bun?.main ?? "")) return null;
  try {
    const text = runtime[Symbol.for(memberScriptKey())]?.() ?? null;
    return text && (compiledScript() ?? text);
  } catch {
    // The program was bundled before it was compiled.
    return null;
  }
}

/** Returns the script's path if the build had it as a second entry point, which is the only way to give it bytecode. */
function compiledScript(): string | undefined {
  const root = dirname(runtime.Bun!.main);
  try {
    const name = readdirSync(root, { recursive: true, encoding: "utf8" })
      .map((each) => each.replaceAll("\\", "/"))
      .find((each) => COMPILED_SCRIPT.test(each));
    return name && `${root}/${name}`;
  } catch {
    return undefined; // This version of Bun cannot list its embedded files.
  }
}

/** Returns the path that starts this program, and changes `env` so that it runs `script` instead of its own code. */
export function prepareSelfStart(script: string, env: NodeJS.ProcessEnv): string {
  const version = process.versions.bun!;
  const isBefore = (other: string): boolean =>
    version.localeCompare(other, "en", { numeric: true }) < 0;
  if (isBefore(BUN_VERSION_MIN) || PROGRAM_VARIABLE in process.env) {
    throw new MemberError(
      `Bun ${version} cannot run a member inside of a compiled program; use Bun ${BUN_VERSION_WITH_HTTP} or later`,
    );
  }
  if (isBefore(BUN_VERSION_WITH_HTTP) && !(HAS_WARNED in globalThis)) {
    Reflect.set(globalThis, HAS_WARNED, true);
    warnOnce(
      `with Bun ${version}, the member does not respond over HTTP/1, which health checks and ` +
        `"cairn ctl restore" need; compile this program with Bun ${BUN_VERSION_WITH_HTTP} or later`,
    );
  }
  // The application's bunfig.toml could preload its code, and its .env could configure another member.
  const none = process.platform === "win32" ? "NUL" : "/dev/null";
  env.BUN_OPTIONS = `--config=${none} --env-file=${none} --use-system-ca --preload=${script}`;
  return existsSync(OWN_EXECUTABLE) ? OWN_EXECUTABLE : process.execPath;
}

/** Returns the real directory of this program if it is a single executable, or else null. */
export function executableDirectory(): string | null {
  const isSingle =
    EMBEDDED_PATH.test(runtime.Bun?.main ?? "") ||
    runtime.Deno?.build.standalone === true ||
    process.getBuiltinModule?.("node:sea")?.isSea() === true;
  if (!isSingle) return null;
  // A deployment may have replaced the file.
  return dirname(existsSync(process.execPath) ? realpathSync(process.execPath) : process.execPath);
}

/** Throws if another user could have supplied a file below the executable's directory, which may be /tmp. */
export function checkOwners(directory: string, path: string): void {
  let current = directory;
  for (const name of relative(directory, path).split(sep)) {
    current = join(current, name);
    for (const { uid } of [lstatSync(current), statSync(current)]) {
      if (uid === 0 || uid === process.geteuid?.()) continue;
      throw new MemberError(
        `${current} belongs to user ${uid}, but must belong to this program's user or to root`,
      );
    }
  }
}
