// Leader election: of several workers one does the jobs, and when it leaves or dies another one goes on.
import { startMember } from "cairn-kv/member";

// A store in memory for this example. A service calls connect("http://…") of cairn-kv/client.
const member = await startMember();
const JOBS = 9;

async function work(name) {
  const kv = member.connect();
  // Each round is a term as leader, which may end early. The others wait in `elect`.
  for await (const term of kv.elect("elections/scheduler", name, { ttl: "5s" })) {
    const first = await nextJob(kv);
    if (first > JOBS) break; // Leaving the loop withdraws this candidate.
    const last = Math.min(first + 2, JOBS);
    // The signal aborts when the office is lost, before anybody else can get it.
    for (let job = first; job <= last && !term.signal.aborted; job++) {
      await doJob(job, term.token);
      // The fence keeps a leader that was paused, and has been replaced, from resetting the counter.
      const { succeeded } = await kv.if(term.fence, (t) => t.put("jobs/next", { json: job + 1 }));
      if (!succeeded) break;
    }
    console.log(`${name} led and did the jobs ${first} to ${(await nextJob(kv)) - 1}`);
  }
  await kv.close();
}

async function nextJob(kv) {
  return (await kv.get("jobs/next"))?.json() ?? 1;
}

/** What a job changes outside of the store should refuse a smaller token than it has seen: it is of an old leader. */
let newestToken = 0;
async function doJob(job, token) {
  if (token < newestToken) throw new Error(`job ${job} came from an old leader`);
  newestToken = token;
}

await Promise.all(["ann", "bob", "cleo"].map(work));

const kv = member.connect();
if ((await nextJob(kv)) !== JOBS + 1) throw new Error("a job was left out or done twice");
console.log(`all ${JOBS} jobs are done, each once`);
await kv.close();
await member.stop();
