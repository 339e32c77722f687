import { expect, spyOn } from "bun:test";
import { CertificateDirectory, makeAuthority } from "../../../../test/support/certificates.ts";
import { long } from "../../../../test/support/marks.ts";
import { errNotSupportedForLearner, GrpcCode, type StatusResponse } from "../../../api/index.ts";
import { type FakeCall, FakeMember } from "../../../client/testing/fake-member.ts";
import { runControl } from "../run-control.ts";
import { runOurs } from "../testing/reference-program.ts";
import { MetricsPage } from "./metrics-page.ts";
import { reportOf } from "./report-from-metrics.ts";

const { test } = long;

const PAGE = `
etcd_debugging_mvcc_current_revision 2e+06
cairn_prefix_quota_limit_bytes{prefix="/registry/\\"a\\\\b\\"/"} 1000
cairn_prefix_quota_used_bytes{prefix="/registry/\\"a\\\\b\\"/"} 850
cairn_prefix_quota_limit_bytes{prefix="/c"} +Inf
cairn_prefix_quota_used_bytes{prefix="/c"} 9e9
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.064"} 900
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.256"} 1000
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 1000
etcd_disk_wal_fsync_duration_seconds_count 1000
process_open_fds 20
`;

test("a member is known by its status and its metrics", () => {
  const status = {
    leader: 1n,
    raftAppliedIndex: 7,
    dbSizeInUse: 5,
    errors: [] as string[],
  } as StatusResponse;
  const report = reportOf(status, new MetricsPage(PAGE), { settings: { "unsafe-no-fsync": true } });
  expect(report).toMatchObject({
    appliedIndex: 7,
    revision: 2e6,
    prefixQuotas: [
      { prefix: '/registry/"a\\b"/', limitBytes: 1000, usedBytes: 850 },
      { prefix: "/c", limitBytes: Number.POSITIVE_INFINITY, usedBytes: 9e9 },
    ],
    syncSeconds: expect.closeTo(0.2368, 4),
    openFiles: 20,
    openFilesMax: undefined,
    isSynced: false,
  });
});

test("the round-trip time is that of the slowest peer", () => {
  const name = "etcd_network_peer_round_trip_time_seconds_bucket";
  const page = `
${name}{To="a",le="0.1"} 100
${name}{To="a",le="0.3"} 100
${name}{To="a",le="+Inf"} 100
${name}{To="b",le="0.1"} 0
${name}{To="b",le="0.3"} 100
${name}{To="b",le="+Inf"} 100
`;
  const report = reportOf({ errors: [] }, new MetricsPage(page), {});
  expect(report.roundTripSeconds).toBe(0.1);
});

test.each([
  [GrpcCode.DeadlineExceeded, "context deadline exceeded", ["--user=root:1"]],
  [GrpcCode.InvalidArgument, "etcdserver: user name is empty", []],
])("a login that fails is a finding: %i", async (error, message, flags) => {
  const fake = await FakeMember.start((_name: string, _request: unknown, call: FakeCall) =>
    call.finish(error, message),
  );
  const { code, stdout } = await runOurs({ args: ["doctor", ...flags] }, fake.endpoint);
  await fake.stop();
  expect(stdout).toStartWith(`BROKEN  Authentication failed: ${message}.\n        Pass valid`);
  expect(code).toBe(1);
});

/** Runs the doctor against a fake member with one HTTP page. */
async function doctorWithPage(path, page, onRequest, flags = []) {
  const fake = await FakeMember.start(onRequest);
  const pages = spyOn(globalThis, "fetch").mockImplementation(async (url) =>
    url.endsWith(path) ? new Response(page) : new Response("", { status: 404 }),
  );
  try {
    let text = "";
    const output = { write: (data) => (text += data) };
    const args = ["doctor", "--dial-timeout=2s", "--endpoints", fake.endpoint, ...flags];
    await runControl(args, {}, { stdin: new Blob([]).stream(), stdout: output, stderr: output });
    return text;
  } finally {
    pages.mockRestore();
    await fake.stop();
  }
}

test.each([
  ["/status", '{"hasLeader":false,"voters":3,"connectedVoters":1}', "lost quorum"],
  [
    "/status",
    '{"hasLeader":true,"isCutOff":true,"isLearner":false,"voters":3,"connectedVoters":1}',
    "although it has a leader",
  ],
  ["/metrics", "etcd_server_has_leader 0", "has no leader"],
])("a login that fails without a quorum is explained by %s", async (path, page, expected) => {
  const timeOut = (_name, _request, call) => call.finish(GrpcCode.DeadlineExceeded, "timed out");
  const text = await doctorWithPage(path, page, timeOut, ["--user=root:1"]);
  expect(text).toContain(expected);
  expect(text).not.toContain("Authentication failed");
});

test.each([
  [GrpcCode.DeadlineExceeded, 1, "lost quorum"],
  [GrpcCode.InvalidArgument, 2, "no login"],
])("cluster status explains a login that fails without a quorum: %i", async (error, code, text) => {
  const fake = await FakeMember.start((_name, _request, call) => call.finish(error, "no login"));
  const pages = spyOn(globalThis, "fetch").mockImplementation(
    async () => new Response('{"hasLeader":false,"voters":3,"connectedVoters":1}'),
  );
  try {
    let written = "";
    const output = { write: (data) => (written += data) };
    const args = ["cluster", "status", "--user=root:1", "--endpoints", fake.endpoint];
    const io = { stdin: new Blob([]).stream(), stdout: output, stderr: output };
    expect(await runControl(args, {}, io)).toBe(code);
    expect(written).toContain(text);
  } finally {
    pages.mockRestore();
    await fake.stop();
  }
});

test("a member that is connected to its peers but does not respond is not running", async () => {
  const page = JSON.stringify({ members: [{ id: "1", isReachable: true }] });
  const text = await doctorWithPage("/cluster", page, (name, _request, call) => {
    if (name === "Status") return call.finish(GrpcCode.Internal, "no response");
    const clientURLs = [`http://${call.headers[":authority"]}`];
    call.answer({ members: [{ ID: 1n, name: "m1", clientURLs }] });
  });
  expect(text).toContain("m1 does not respond");
});

test("a member that knows a leader but cannot reach it is a fault", async () => {
  const text = await doctorWithPage("/none", "", (name, request, call) => {
    if (name === "MemberList" && request.linearizable) {
      return call.finish(GrpcCode.DeadlineExceeded, "timed out");
    }
    const clientURLs = [`http://${call.headers[":authority"]}`];
    call.answer({ members: [{ ID: 1n, name: "m1", clientURLs }], leader: 2n });
  });
  expect(text).toStartWith("BROKEN  m1 cannot serve writes");
});

test("a login that fails because of corruption advises a restore", async () => {
  const fake = await FakeMember.start((_name: string, _request: unknown, call: FakeCall) =>
    call.finish(GrpcCode.DataLoss, "etcdserver: corrupt database file"),
  );
  const { stdout } = await runOurs({ args: ["doctor", "--user=root:1"] }, fake.endpoint);
  await fake.stop();
  expect(stdout).toContain("restore a snapshot");
  expect(stdout).not.toContain("Pass valid credentials");
});

test("a login that cannot connect is reported as unreachable, not as a wrong user", async () => {
  const fake = await FakeMember.start(() => {});
  await fake.stop();
  const args = ["doctor", "--user=root:1", "--dial-timeout=200ms"];
  const { stdout } = await runOurs({ args }, fake.endpoint);
  expect(stdout).toContain("may be running but unreachable from here");
});

test("a member without data says what it is waiting for", async () => {
  const page = "this member has no data: waiting for m2\n";
  const reject = (_name, _request, call) =>
    call.finish(GrpcCode.Unavailable, "503 (Service Unavailable)");
  const text = await doctorWithPage("/readyz", page, reject, ["--command-timeout=1s"]);
  expect(text).toMatch(/^BROKEN {2}The member at \S+ has no data: waiting for m2\.\n/);
  expect(text).not.toContain("No member responds");
});

test("doctor names what it could not check instead of reporting that all is well", async () => {
  const fake = await FakeMember.start((name: string, _request: unknown, call: FakeCall) => {
    if (name === "Alarm") return call.finish(GrpcCode.PermissionDenied, "denied");
    const members = [{ ID: 1n, name: "m1", clientURLs: [`http://${fake.endpoint}`] }];
    call.answer({ members, leader: 1n });
  });
  const { code, stdout } = await runOurs({ args: ["doctor"] }, fake.endpoint);
  await fake.stop();
  expect(stdout).toMatch(
    /^NOTE +The alarms could not be read.\nNOTE +The metrics of .*\nNo problems/,
  );
  expect(code).toBe(0);
});

const asLearner = (_name, _request, call) =>
  call.finish(errNotSupportedForLearner.code, errNotSupportedForLearner.message);

test("the doctor asks a voter that a learner names", async () => {
  const asked = [];
  const voter = await FakeMember.start((name, _request, call) => {
    asked.push(name);
    const clientURLs = [`http://${call.headers[":authority"]}`];
    call.answer({ leader: 1n, members: [{ ID: 1n, name: "m1", clientURLs }] });
  });
  const page = JSON.stringify({ members: [{ endpoint: voter.endpoint, isReachable: true }] });
  const text = await doctorWithPage("/cluster", page, asLearner).finally(() => voter.stop());
  expect(asked).toContain("MemberList");
  expect(text).not.toMatch(/BROKEN|learner/);
});

test.each([
  [3, "RISK    The cluster was not checked"],
  [1, "BROKEN  As seen from here, the cluster has lost quorum"],
])("a learner that reaches %i of 3 voters and names none", async (connectedVoters, expected) => {
  const page = JSON.stringify({ hasLeader: true, voters: 3, connectedVoters });
  expect(await doctorWithPage("/status", page, asLearner)).toStartWith(expected);
});

test.each([
  ["another cluster ID", { header: { cluster_id: 8n } }, "belong to 2 different clusters"],
  ["another leader and other members", { leader: 2n, ID: 2n }, "Two clusters are running"],
  ["only another leader", { leader: 2n }, "No problems"],
  ["only other members", { ID: 2n }, "No problems"],
])("the doctor compares an endpoint that reports %s", async (_, changes, expected) => {
  const start = ({ header = { cluster_id: 7n }, leader = 1n, ID = 1n }) =>
    FakeMember.start((_name, _request, call) => {
      const clientURLs = [`http://${call.headers[":authority"]}`];
      call.answer({ header, leader, members: [{ ID, name: "m1", clientURLs }] });
    });
  const fakes = [await start({}), await start(changes)];
  const { stdout } = await runOurs({ args: ["doctor"] }, fakes.map((fake) => fake.endpoint).join());
  for (const fake of fakes) await fake.stop();
  expect(stdout).toContain(expected);
});

test("the doctor suspects a missing quorum if a member accepts connections but does not respond", async () => {
  const silent = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const args = ["doctor", "--dial-timeout=200ms", "--command-timeout=200ms"];
  const { stdout } = await runOurs({ args }, `127.0.0.1:${silent.port}`);
  silent.stop(true);
  expect(stdout).toContain("only once its cluster has a quorum");
});

/** Runs the doctor with a client certificate that expires in the given number of days. */
async function doctorWithCertificate(
  days: number,
  endpoint: string,
  timeout = "60s",
  lifeDays = 31,
) {
  const files = new CertificateDirectory();
  try {
    const notAfter = new Date(Date.now() + days * 24 * 3600_000);
    const { cert, key } = await (await makeAuthority()).issue("root", { notAfter, lifeDays });
    const tls = [
      `--cert=${files.write("root.crt", cert)}`,
      `--key=${files.write("root.key", key)}`,
    ];
    const timeouts = [`--dial-timeout=${timeout}`, `--command-timeout=${timeout}`];
    const args = ["doctor", "-w=json", ...timeouts, ...tls];
    const { code, stdout } = await runOurs({ args }, `http://${endpoint}`);
    return { code, findings: JSON.parse(stdout).findings };
  } finally {
    files.remove();
  }
}

test("the doctor warns 30 days before its own client certificate expires, unless that is short-lived", async () => {
  const fake = await FakeMember.start((_name: string, _request: unknown, call: FakeCall) => {
    const members = [{ ID: 1n, name: "m1", clientURLs: [`http://${fake.endpoint}`] }];
    call.answer({ members, leader: 1n });
  });
  const soon = await doctorWithCertificate(29, fake.endpoint);
  const later = await doctorWithCertificate(31, fake.endpoint);
  const shortLived = await doctorWithCertificate(1, fake.endpoint, "60s", 2);
  await fake.stop();
  const what = expect.stringMatching(/root\.crt \(--cert\) expires at /);
  expect(soon).toMatchObject({
    code: 2,
    findings: [{ check: "certificates", severity: "risk", what }],
  });
  expect([later, shortLived]).toEqual(Array(2).fill({ code: 0, findings: [] }));
});

test("an expired client certificate is the first finding when no member can be reached", async () => {
  const fake = await FakeMember.start(() => {});
  await fake.stop();
  const what = expect.stringContaining("(--cert) expired at");
  expect(await doctorWithCertificate(-0.01, fake.endpoint, "200ms")).toMatchObject({
    code: 1,
    findings: [{ check: "certificates", severity: "fault", what }, { check: "members" }],
  });
});

/** Starts the members m1 and m2, which both advertise the URL of m1. */
async function startWithSharedUrl() {
  const fakes = [];
  for (const id of [1n, 2n]) {
    const fake = await FakeMember.start((_name, _request, call) => {
      const clientURLs = [`http://${fakes[0].endpoint}`];
      const members = [1n, 2n].map((ID) => ({ ID, name: `m${ID}`, clientURLs }));
      call.answer({ header: { member_id: id }, leader: 1n, members });
    });
    fakes.push(fake);
  }
  return fakes;
}

test("the response of one member does not count for another with the same client URL", async () => {
  const fakes = await startWithSharedUrl();
  const [first, second] = fakes.map(({ endpoint }) => endpoint);
  const throughFirst = await runOurs({ args: ["doctor"] }, first);
  const throughBoth = await runOurs({ args: ["doctor"] }, `${first},${second}`);
  const health = await runOurs({ args: ["endpoint", "health", "--cluster"] }, first);
  for (const fake of fakes) await fake.stop();
  expect(throughFirst.stdout).toMatch(/m2 was not checked.*this URL leads to member 1/);
  expect(throughBoth.stdout).not.toContain("m2");
  expect(health.stderr).toContain("no client URL of their own: m1, m2");
});

test("doctor names the sources that it could not read", async () => {
  const onRequest = (name, _request, call) => {
    if (name === "AuthStatus") return call.finish(GrpcCode.Internal, "failed");
    const clientURLs = [`http://${call.headers[":authority"]}`];
    call.answer({ members: [{ ID: 1n, name: "m1", clientURLs }], leader: 1n });
  };
  const text = await doctorWithPage("/metrics", "", onRequest);
  expect(text).toMatch(/The settings of .* could not be read/);
  expect(text).toContain("Whether authentication is enabled could not be read");
  expect(text).not.toContain("All is well");
});
