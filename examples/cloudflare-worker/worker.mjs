// A Cloudflare Worker that counts visits, lets clients wait for the next visit, and runs a job under a lock.
import { env } from "cloudflare:workers";
import { connect } from "cairn-kv/client";

// The client keeps no connection, so all requests can share it. Its token is then fetched only once.
const kv = connect(env.CAIRN_URLS, {
  user: env.CAIRN_USER,
  password: env.CAIRN_PASSWORD,
  namespace: "worker/",
});

function countVisit() {
  return kv.transaction(async (t) => {
    const visits = ((await t.get("visits"))?.json() ?? 0) + 1;
    t.put("visits", { json: visits });
    return visits;
  });
}

/** Waits until there have been this many visits. */
async function waitForVisits(wanted) {
  const signal = AbortSignal.timeout(30_000);
  for await (const { entry } of kv.watch("visits", { exact: true, snapshot: true, signal })) {
    if (entry.json() >= wanted) return entry.json();
  }
}

async function runJob() {
  const lock = await kv.lock("locks/job", { signal: AbortSignal.timeout(30_000) });
  try {
    await kv.put("last-job", new Date().toISOString());
    return "done";
  } finally {
    // A Worker stops when it has responded, so the lock must be released before that.
    await lock.release();
  }
}

export default {
  async fetch(request) {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === "/job") return Response.json(await runJob());
    if (pathname !== "/wait") return Response.json(await countVisit());
    return Response.json(await waitForVisits(Number(searchParams.get("visits"))));
  },
};
