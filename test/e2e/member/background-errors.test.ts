// A member outlives the failure of everything that it can serve without. strace fails each call that opens, lists or
// examines a file, whichever timer makes it, while the open files of the log and the database keep working.

import { afterAll, expect } from "bun:test";
import { readdirSync, readFileSync, readlinkSync, realpathSync } from "node:fs";
import { open } from "../../../src/client/embed/main.ts";
import { connect } from "../../../src/client/public/index.ts";
import { CertificateDirectory, makeAuthority } from "../../support/certificates.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { memberFlags, removeServerDirectories, start } from "../../support/server-process.ts";
import { until } from "../../support/until.ts";

const { test } = long.needs("linux", "root", "strace");
const CALLS = "statx,statfs,openat,getdents64,?access,faccessat,?faccessat2";
/** The database is examined once a second, so all timers with that interval have run by then. */
const FAILED_CHECKS = 4;
/** All writes must fit into the open segment, because a member that cannot create the next one has to exit. */
const WRITES_PER_CHECK = 25;

const files = new CertificateDirectory();
const root = realpathSync(files.path);
afterAll(async () => {
  await removeServerDirectories();
  files.remove();
});

/** Calls `work` after each failed check of the database, while the calls still fail. */
async function whileFailing(pid, code, work) {
  const path = files.write(`${pid}.trace`, "");
  const options = ["-e", `trace=${CALLS}`, "-e", `inject=${CALLS}:error=${code}`];
  const tracer = Bun.spawn(["strace", "-f", "-qq", "-o", path, ...options, "-p", `${pid}`]);
  try {
    for (let count = 1; count <= FAILED_CHECKS; count++) {
      await until(() => {
        expect(tracer.exitCode).toBeNull();
        const checks = readFileSync(path, "utf8").match(/statx\(AT_FDCWD, "[^"]*snap\/db"/g);
        return checks?.length >= count;
      });
      for (let i = 0; i < WRITES_PER_CHECK; i++) await work();
    }
  } finally {
    tracer.kill("SIGKILL");
    await tracer.exited;
  }
}

function holderOf(path) {
  return readdirSync("/proc").find((pid) => {
    try {
      return readdirSync(`/proc/${pid}/fd`).some(
        (fd) => readlinkSync(`/proc/${pid}/fd/${fd}`) === path,
      );
    } catch {
      return false;
    }
  });
}

test.each(["EACCES", "EIO"])("a member serves while its files fail with %s", async (code) => {
  const authority = await makeAuthority();
  const { cert, key } = await authority.issue("server");
  const flags = (await memberFlags()).map((flag) => flag.replace("client-urls=http", "$&s"));
  const member = await start([
    ...flags,
    `--data-dir=${root}/${code}`,
    `--cert-file=${files.write(`${code}.crt`, cert)}`,
    `--key-file=${files.write(`${code}.key`, key)}`,
    `--auth-token=jwt,sign-method=HS256,priv-key=${files.write("jwt.key", "a secret")}`,
    `--audit-log=${root}/${code}.audit`,
    `--archive=file://${root}/${code}.archive`,
    "--snapshot-count=10",
  ]);
  const url = flags[1].split("=")[1];
  await using kv = connect(url, { tls: { ca: authority.cert }, timeout: WAIT_MS });
  const metrics = async () =>
    (await fetch(`${url}/metrics`, { tls: { ca: authority.cert } })).text();
  await kv.put("key", "before");
  await metrics();
  await whileFailing(member.pid, code, () => kv.put("key", "during").then(metrics));
  await until(async () => (await metrics()).includes("cairn_tls_reload_failed 0"));
  expect(String(await kv.get("key"))).toBe("during");
  for (const task of [
    "reload TLS certificates",
    "reload the auth token keys",
    "save a snapshot file",
  ])
    expect(member.log()).toContain(`failed to ${task}`);
  expect(member.log()).not.toContain("has removed");
});

test.each(["EACCES", "EIO"])(
  "the member of `open` serves while its files fail with %s",
  async (code) => {
    const directory = `${root}/open-${code}`;
    await using kv = await open(directory);
    await kv.put("key", "before");
    const pid = holderOf(`${directory}/member/snap/db`);
    await whileFailing(pid, code, () => kv.put("key", "during"));
    expect(String(await kv.get("key"))).toBe("during");
    expect(holderOf(`${directory}/member/snap/db`)).toBe(pid);
  },
);
