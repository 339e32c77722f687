/** Finds users with the role root as whom anybody can log in, because their password is empty. */
import {
  EtcdError,
  errAuthFailed,
  errNoPasswordUser,
  errPermissionDenied,
  errUserEmpty,
} from "../../../api/index.ts";
import { shellWord } from "../../../base/shell-word.ts";
import type { NamedFinding } from "../../../inspect/doctor/index.ts";
import { errorText, type Session } from "../session.ts";

const CONCURRENT_USERS = 16;

/**
 * Tries to log in as each such user, which works with etcd and with all releases. Only administrators can list the
 * users, so other callers try no login and learn nothing. Authentication must be enabled.
 */
export async function emptyPasswordFindings(
  session: Session,
  unchecked: string[],
): Promise<NamedFinding[]> {
  const names: string[] = [];
  try {
    const { users } = await session.client.auth.userList({}, session.bounded);
    for (let at = 0; at < users.length; at += CONCURRENT_USERS) {
      const checks = users.slice(at, at + CONCURRENT_USERS).map(async (name) => {
        if (await isRootWithEmptyPassword(session, name)) names.push(name);
      });
      await Promise.all(checks);
    }
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    if (!isOneOf(error, [errPermissionDenied, errUserEmpty])) {
      unchecked.push(`The check for empty passwords did not finish: ${errorText(error)}.`);
    }
  }
  return names.sort().map((name) => ({
    check: "access",
    severity: "risk",
    what: `The user ${name} has the role root and an empty password, so anyone can log in as an administrator.`,
    remedy: `Set a password: cairn ctl user passwd ${shellWord(name)}`,
  }));
}

async function isRootWithEmptyPassword(
  { client, bounded }: Session,
  name: string,
): Promise<boolean> {
  const { roles } = await client.auth.userGet({ name }, bounded);
  if (!roles.includes("root")) return false;
  try {
    await client.auth.authenticate({ name, password: "" }, bounded);
    return true;
  } catch (error) {
    if (isOneOf(error, [errAuthFailed, errNoPasswordUser])) return false;
    throw error;
  }
}

function isOneOf(error: unknown, known: readonly EtcdError[]): boolean {
  return error instanceof EtcdError && known.some(({ message }) => message === error.message);
}
