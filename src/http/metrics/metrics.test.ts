import { expect, test } from "bun:test";
import { METHODS, type MemberSample } from "../../api/index.ts";
import { CODES, testMetrics } from "../testing/metrics-page.ts";

test("the page has etcd's families with the member's numbers", () => {
  const { source, render } = testMetrics();
  const page = render();
  expect(page).toContain('etcd_server_id{server_id="ac7c97ef0ec193b0"} 1\n');
  expect(page).toContain('cairn_connections_ended_total{cause="abuse"} 0\n');
  expect(page).toContain("cairn_tls_overdue_revocation_list_uses_total 3\n");
  expect(page).toMatch(
    /^cairn_tls_expiration_timestamp_seconds\{side="client",of="certificate"\} 1\.?8e\+?0?9$/m,
  );
  expect(page).toContain('etcd_cluster_version{cluster_version="3.7"} 1\n');
  expect(page).toContain("# TYPE etcd_server_has_leader gauge\netcd_server_has_leader 1\n");
  expect(page).toContain('etcd_server_feature_enabled{name="CompactHashCheck",stage="ALPHA"} 0\n');
  expect(page).toContain('etcd_debugging_server_alarms{alarm_type="NOSPACE",server_id="ab"} 1\n');
  expect(page).toContain('cairn_prefix_quota_limit_bytes{prefix="/a"} 900\n');
  expect(page).toContain('cairn_prefix_quota_limit_bytes{prefix="/b"} +Inf\n');
  expect(page).toContain('cairn_prefix_quota_used_bytes{prefix="/a"} 800\n');
  expect(page).toContain('cairn_prefix_quota_refusals_total{prefix="/a"} 7\n');
  expect(page).toContain("process_resident_memory_bytes 7.286784e+07\n");
  expect(page).not.toContain("process_virtual_memory_bytes");
  expect(page).toContain("process_network_receive_bytes_total 21\n");
  expect(page).toContain("process_network_transmit_bytes_total 22\n");
  for (const [field, family] of [
    ["databaseBytesInUse", "etcd_mvcc_db_total_size_in_use_in_bytes"],
    ["quotaBytes", "etcd_server_quota_backend_bytes"],
    ["leasesRenewedTotal", "etcd_debugging_lease_renewed_total"],
    ["proposalsCommittedIndex", "etcd_server_proposals_committed_total"],
  ]) {
    expect(page).toContain(`\n${family} ${source.counts[field!]}\n`);
  }
});

test("every family of the page is well formed, and named once", () => {
  const { instruments, durations, probes, calls, render } = testMetrics();
  instruments.applySeconds.with("Put", "true").observe(0.00015);
  instruments.clientRequests.with("unary", 'odd"version\n\\').increment();
  durations.observe(calls.methods[1]!, 0.02);
  probes.check("readyz", "non_learner", false);
  const page = render();
  const types = [...page.matchAll(/^# TYPE (\S+) (counter|gauge|histogram)$/gm)].map((m) => m[1]!);
  expect(new Set(types).size).toBe(types.length);
  expect(types).toEqual([...types].sort());
  for (const line of page.trimEnd().split("\n")) {
    expect(line).toMatch(
      /^(# (HELP|TYPE) \S+ .+|[a-z0-9_]+(\{([a-zA-Z_]+="(\\.|[^"\\])*",?)+\})? \S+)$/,
    );
  }
  expect(page).toContain('client_api_version="odd\\"version\\n\\\\",type="unary"} 1\n');
  const apply =
    'etcd_server_apply_duration_seconds_bucket{op="Put",success="true",version="v3",le=';
  expect(page).toContain(`${apply}"0.0001"} 0\n${apply}"0.0002"} 1\n`);
  expect(page).toContain(`${apply}"52.4288"} 1\n${apply}"+Inf"} 1\n`);
  expect(page).toContain(
    'grpc_server_handling_seconds_count{grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"} 1\n',
  );
  expect(page).toContain('etcd_server_healthcheck{name="non_learner",type="readyz"} 0\n');
});

test("etcd's alerts on the quota fire when the quota is near, not when the file is large", () => {
  const fired = (sample: Partial<MemberSample>) => {
    const { source, render } = testMetrics();
    Object.assign(source.member(), { databaseFileBytes: 17e6, ...sample });
    const page = render();
    const value = (name: string) =>
      Number(new RegExp(`^${name} (.*)$`, "m").exec(page)?.[1]?.replace("+Inf", "Infinity"));
    const totalBytes = value("etcd_mvcc_db_total_size_in_bytes");
    const quotaBytes = value("etcd_server_quota_backend_bytes");
    const inUseBytes = value("etcd_mvcc_db_total_size_in_use_in_bytes");
    return {
      lowSpace: (totalBytes / quotaBytes) * 100 > 95,
      growth: totalBytes > quotaBytes,
      fragmentation: inUseBytes / totalBytes < 0.5,
    };
  };
  const none = { lowSpace: false, growth: false, fragmentation: false };
  expect(fired({ databaseBytesInUse: 1e6, quotaBytes: 16e6 })).toEqual(none);
  expect(fired({ databaseBytesInUse: 15.5e6, quotaBytes: 16e6 })).toEqual({
    ...none,
    lowSpace: true,
  });
  expect(fired({ databaseBytesInUse: 15.5e6, quotaBytes: Number.POSITIVE_INFINITY })).toEqual(none);
});

test("calls of gRPC have all their series from the start", () => {
  const { calls, render } = testMetrics();
  calls.started[0] = 4;
  calls.handled[0] = 3;
  calls.handled[1 * CODES + 14] = 2;
  const page = render();
  const labels = 'grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"';
  expect(page).toContain(`grpc_server_started_total{${labels}} 4\n`);
  expect(page).toContain(`grpc_server_handled_total{grpc_code="OK",${labels}} 3\n`);
  expect(page).toContain(
    'grpc_server_handled_total{grpc_code="Unavailable",grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"} 2\n',
  );
  expect(page).toContain('grpc_service="grpc.health.v1.Health"');
  expect(page).not.toContain("v3lockpb");
  const etcdMethods = METHODS.filter((row) => row.service.startsWith("etcdserverpb."));
  const handled = page.split("\n").filter((line) => line.startsWith("grpc_server_handled_total{"));
  expect(handled).toHaveLength((etcdMethods.length + 1) * CODES);
});

test("what is known of other members is labelled as etcd does", () => {
  const page = testMetrics().render();
  const local = "ac7c97ef0ec193b0";
  for (const line of [
    `etcd_network_active_peers{Local="${local}",Remote="b0b"} 1`,
    `etcd_network_known_peers{Local="${local}",Remote="b0b"} 1`,
    `etcd_network_disconnected_peers_total{Local="${local}",Remote="b0b"} 15`,
    `etcd_network_peer_sent_bytes_total{To="b0b"} 11`,
    `etcd_network_peer_received_bytes_total{From="b0b"} 12`,
    `etcd_network_peer_sent_failures_total{To="b0b"} 13`,
    `etcd_network_peer_received_failures_total{From="b0b"} 14`,
    `etcd_network_snapshot_send_success{To="b0b"} 16`,
    `etcd_network_snapshot_send_failures{To="b0b"} 17`,
    `etcd_network_snapshot_receive_success{From="b0b"} 18`,
    `etcd_network_snapshot_receive_failures{From="b0b"} 19`,
    `etcd_network_peer_round_trip_time_seconds_count{To="b0b"} 1`,
  ]) {
    expect(page).toContain(`${line}\n`);
  }
});

test("a search for a metric or its value does not match the help text of any metric", () => {
  const families = testMetrics().families();
  expect(families.length).toBeGreaterThan(150);
  // Scripts search for "etcd_server_has_leader 1", and the line "# HELP name text" must not match.
  expect(families.filter(({ help }) => !/^[A-Z][A-Za-z ]/.test(help))).toEqual([]);
  const named = families.filter(({ help }) => families.some(({ name }) => help.includes(name)));
  expect(named).toEqual([]);
});

test("etcd's metrics have their labels in alphabetical order, as in etcd", () => {
  const families = testMetrics().families();
  for (const { name, labelNames } of families.filter(({ name }) => !name.startsWith("cairn_"))) {
    expect([name, ...labelNames]).toEqual([name, ...labelNames.toSorted()]);
  }
});

test("a page that must not show keys numbers the prefixes of quotas", () => {
  const page = testMetrics().render(false);
  expect(page).toContain('cairn_prefix_quota_limit_bytes{prefix="#2"} +Inf\n');
  expect(page).toContain('cairn_prefix_quota_used_bytes{prefix="#1"} 800\n');
  expect(page).not.toMatch(/"\/[ab]"/);
});

test("only the listed labels exist, because anybody can read their values", () => {
  const names = new Set(
    testMetrics()
      .families()
      .flatMap(({ labelNames }) => labelNames),
  );
  // A label that can hold a key, a user or an address must be hidden as `prefix` is.
  expect([...names].sort().join(" ")).toBe(
    "From Local Reason Remote To action alarm_type cause client client_api_version cluster_version disk " +
      "grpc_code grpc_method grpc_service grpc_type holder kind name of op prefix result server_go_version " +
      "server_id server_version side stage status success type version",
  );
});

test("only a caller who may see keys sees the name of a client whose certificate expires", () => {
  const { render } = testMetrics([
    { side: "client", of: "connected_certificate", client: "ingress", time: 5 },
  ]);
  expect(render()).toContain('of="connected_certificate",client="ingress"} 5\n');
  const page = render(false);
  expect(page).toContain('of="connected_certificate",client="#1"} 5\n');
  expect(page).toMatch(/of="certificate"} \d/);
});
