// A member in memory, for the console.

import { memberFlags, removeServerDirectories, start } from "../../support/server-process.ts";
import { fillStore } from "./made-up-store.ts";

export interface ConsoleMember extends AsyncDisposable {
  readonly url: string;
}

let runningCount = 0;

/** Starts a member whose store has made-up keys. */
export async function startFilled(...flags: readonly string[]): Promise<ConsoleMember> {
  const own = await memberFlags();
  const url = own.find((flag) => flag.startsWith("--listen-client-urls="))!.split("=")[1]!;
  const member = await start([...own, "--in-memory", ...flags]);
  runningCount++;
  await fillStore(url);
  return {
    url,
    async [Symbol.asyncDispose]() {
      await member.stop();
      if (--runningCount === 0) removeServerDirectories();
    },
  };
}
