// Plays two hours of ordinary situations to the shipped rules, and to those that the chart renders.

import { expect } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RULES } from "../../support/faults/observed-cell.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long, needs } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";
import { find, render } from "../chart/render.ts";

const MINUTES = 120;
const ALERTS = "CairnArchive.*|CairnMemberRestarts|CairnTlsFilesUnusable|CairnCallsFail";
const [STOPPED, REMOVED, APART] = ["Stopped", "Removed", "Apart"].map(
  (end) => `CairnArchive${end}`,
);
const always = () => true;
const never = () => false;

/** Returns the series of a cluster. The options are functions of the minute `t` and the number `n` of a member. */
function cluster(name, options = {}) {
  const { size = 3, job = "JOB", id = name, leader = () => 0, up = always } = options;
  const { archive = always, apart = never, isCairn = always, more = {} } = options;
  const members = Array.from({ length: size }, (_, n) => n);
  return members.flatMap((n) => {
    const series = (metric, value, isThere = always) => {
      const [family, labels = ""] = metric.split(" ");
      const at = (t) => (up(t, n) && isThere(t, n) ? Number(value(t, n)) : "stale");
      const values = Array.from({ length: MINUTES }, (_, t) => at(t)).join(" ");
      return { series: `${family}{job="${job}",instance="${name}${n}",${labels}}`, values };
    };
    const peer = (k) => `etcd_network_known_peers Local="${id}${n}",Remote="${id}${k}"`;
    return [
      series("etcd_server_is_leader", (t) => leader(t) === n),
      series(`etcd_server_id server_id="${id}${n}"`, always),
      series('cairn_version version="0.17.0"', always, isCairn),
      series("cairn_archive_lag_seconds", (t) => (leader(t) === n ? 0 : Number.NaN), archive),
      series("cairn_archive_apart", apart, archive),
      ...members.map((k) => series(peer(k), always)),
      ...Object.entries(more).map(([metric, value]) => series(metric, value)),
    ];
  });
}

const single = (name, options) => cluster(name, { size: 1, ...options });
const notFirst = (_, n) => n > 0;
const early = (t) => t < 10;
const starts = (value, options) =>
  single("a", { more: { process_start_time_seconds: value }, ...options });
const calls = (method, code) =>
  single("a", {
    more: { [`grpc_server_handled_total grpc_method="${method}",grpc_code="${code}"`]: (t) => t },
  });

const SITUATIONS = {
  "all members archive": [null, cluster("a")],
  "no member archives": [null, cluster("a", { archive: never })],
  "another cluster in the job has no archive": [
    null,
    cluster("a"),
    cluster("b", { archive: never }),
  ],
  "the archive is enabled within 20 minutes, on the leader last": [
    null,
    cluster("a", {
      leader: (t) => (t < 30 ? 2 : 0),
      archive: (t, n) => t > 10 + 10 * n,
      up: (t, n) => t !== 10 + 10 * n,
    }),
  ],
  "the archive is removed from one member after the other": [
    null,
    cluster("a", { leader: (t) => Number(t >= 10 && t < 15), archive: (t, n) => t < 10 + 5 * n }),
  ],
  "the leader restarts": [
    null,
    cluster("a", { leader: (t) => Number(t >= 10), up: (t, n) => n > 0 || t < 10 || t >= 14 }),
  ],
  "the leader cannot be scraped": [null, cluster("a", { up: (t, n) => n > 0 || t < 10 })],
  "a follower lacks the archive": [null, cluster("a", { archive: (_, n) => n !== 1 })],
  "the archive moves to another bucket": [
    null,
    cluster("a", { apart: (t, n) => n === 1 && t >= 10 && t < 35 }),
  ],
  "the archive is enabled, and the pods get new addresses": [
    null,
    cluster("old", { id: "a", leader: () => 2, archive: never, up: (t, n) => t < 10 + 3 * n }),
    cluster("new", { id: "a", leader: (t) => (t < 16 ? 2 : 0), up: (t, n) => t > 11 + 3 * n }),
  ],
  "a job that the rules do not select has the fault": [
    null,
    cluster("a"),
    cluster("b", { job: "OTHER", archive: notFirst }),
  ],
  "the leader is etcd": [null, cluster("a", { archive: notFirst, isCairn: notFirst })],
  "the leader lacks the archive": [STOPPED, cluster("a", { archive: notFirst })],
  "the leader lacks the archive, and has the labels of a pod": [
    STOPPED,
    cluster("a", { archive: notFirst }).map(({ series, values }) => ({
      series: series.replace("{", '{namespace="apps",service="demo",container="etcd",'),
      values,
    })),
  ],
  "the leader lacks the archive, beside a healthy cluster": [
    STOPPED,
    cluster("a", { archive: notFirst }),
    cluster("b"),
  ],
  "two members without the archive lead in turn": [
    STOPPED,
    cluster("a", { leader: (t) => Math.floor(t / 20) % 2, archive: (_, n) => n === 2 }),
  ],
  "the leader has another archive": [APART, cluster("a", { apart: notFirst })],
  "a single member loses the flag": [REMOVED, single("a", { archive: early })],
  "a single member loses the flag, and its pod gets a new address": [
    REMOVED,
    single("old", { id: "a", up: early }),
    single("new", { id: "a", archive: never, up: (t) => t > 10 }),
  ],
  "a single member never had an archive, unlike another cluster": [
    null,
    single("a", { archive: never }),
    cluster("b"),
  ],
  "two single members have the same ID, and only one has an archive": [
    null,
    single("a"),
    single("b", { id: "a", archive: never }),
  ],
  "etcd replaces a single member": [null, single("a", { archive: early, isCairn: early })],
  "a member is killed every minute": ["CairnMemberRestarts", starts((t) => t)],
  "a member crashes every five minutes, and is mostly down": [
    "CairnMemberRestarts",
    starts((t) => t, { up: (t) => t % 5 === 0 }),
  ],
  "a member is restarted three times": [null, starts((t) => Math.min(t, 3))],
  "etcd is killed every minute": [null, starts((t) => t, { archive: never, isCairn: never })],
  "a TLS file stays unusable": [
    "CairnTlsFilesUnusable",
    single("a", { more: { cairn_tls_reload_failed: (t) => t > 10 } }),
  ],
  "a certificate is installed five minutes before its key": [
    null,
    single("a", { more: { cairn_tls_reload_failed: (t) => t > 10 && t < 16 } }),
  ],
  "the doctor tries an empty password": [null, calls("Authenticate", "Unknown")],
  "logins fail": ["CairnCallsFail", calls("Authenticate", "Unavailable")],
  "puts fail": ["CairnCallsFail", calls("Put", "Unknown")],
};

/** Returns what promtool complains about. */
async function play({ groups }, job, otherJob) {
  const expr = `group by (alertname) (count_over_time(ALERTS{alertstate="firing",alertname=~"${ALERTS}"}[2h]))`;
  const tests = Object.entries(SITUATIONS).map(([name, [alert, ...clusters]]) => {
    const exp_samples = alert === null ? [] : [{ labels: `{alertname="${alert}"}`, value: 1 }];
    const input_series = clusters.flat().map(({ series, values }) => ({
      series: series.replace("JOB", job).replace("OTHER", otherJob),
      values,
    }));
    const promql_expr_test = [{ expr, eval_time: "115m", exp_samples }];
    return { name, interval: "1m", input_series, promql_expr_test };
  });
  const rules = groups[0].rules.filter(({ alert = "" }) => new RegExp(ALERTS).test(alert));
  using stack = new DisposableStack();
  const directory = mkdtempSync(join(tmpdir(), "cairn-test-alerts-"));
  stack.defer(() => rmSync(directory, { recursive: true }));
  const [rulesPath, testsPath] = ["rules.json", "tests.json"].map((name) => join(directory, name));
  writeFileSync(rulesPath, JSON.stringify({ groups: [{ ...groups[0], rules }] }));
  writeFileSync(testsPath, JSON.stringify({ rule_files: [rulesPath], tests }));
  const cmd = ["promtool", "test", "rules", testsPath];
  const { code, stdout, stderr } = await runProgram({ cmd, limitMs: WAIT_MS });
  return code === 0 ? "" : `exit status ${code}: ${stdout}${stderr}`;
}

needs("promtool").describe("each situation fires its alert and no other", () => {
  long.test("with the shipped rules", async () => {
    expect(await play(Bun.YAML.parse(readFileSync(RULES, "utf8")), "etcd", "other")).toBe("");
  });

  long.needs("helm").test("with the rules of the chart", async () => {
    const chart = render({ monitoring: { enabled: true } });
    const job = find(chart, "ServiceMonitor").spec.endpoints[0].relabelings[0].replacement;
    expect(await play(find(chart, "PrometheusRule").spec, job, "cairn/apps/other")).toBe("");
  });
});
