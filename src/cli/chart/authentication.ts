/** Creates the users of a release that has a root password. */
import type { Hook } from "./release.ts";

export async function enableAuthentication(hook: Hook): Promise<void> {
  if (hook.release.administrator === undefined) return;
  const password = `--new-user-password=${hook.rootPassword}`;
  await hook.ctl("user", "add", "root", password, "--if-not-exists");
  await hook.ctl("auth", "enable");
  await addAdministrator(hook);
}

/** Gives the root role to the user in the chart's client certificate. */
async function addAdministrator({ release: { administrator }, ctl }: Hook): Promise<void> {
  if (administrator === undefined || administrator === "root") return;
  await ctl("user", "add", administrator, "--no-password", "--if-not-exists");
  await ctl("user", "grant-role", administrator, "root");
}
