/** The scenarios that `--only degraded` selects. Each round runs on a new cluster of three members. */
import { NetworkHost } from "../../../support/faults/network-host.ts";
import type { Measurement, Row, Scenario } from "../workloads.ts";
import { CpuHost, VolumeHost } from "./hosts.ts";
import * as situations from "./situations.ts";

export const P99: Row = { key: "p99Ms", unit: "p99 in ms", digits: 1 };
const COMMON_ROWS: readonly Row[] = [
  { key: "perSecond", unit: "operations per second", digits: 2, isRate: true },
  P99,
  { key: "elections", unit: "elections", digits: 0, isCount: true },
  { key: "lostLeases", unit: "lost leases", digits: 0, isCount: true },
];
const KEPT: Row = { key: "keptPercent", unit: "% of the healthy rate", digits: 0, isRate: true };

/** A run prints all `rows`. The table in the manual has the first one, the p99 latency and the incidents. */
function scenario(
  name: string,
  title: string,
  measure: Measurement["measure"],
  { rows = COMMON_ROWS, ...options }: Partial<Scenario> & { rows?: readonly Row[] } = {},
): Scenario {
  const measurements = [{ name: title, rows, measure }];
  return { name, members: 3, isCold: true, rounds: 1, measurements, ...options };
}

export const DEGRADED_SCENARIOS: readonly Scenario[] = [
  scenario("slow-join", "a new member at 20 Mbit/s, beside 600 puts/s", situations.newMember, {
    Host: NetworkHost,
    // With its own default, etcd 3.5 would still have the whole log, and would send no snapshot.
    flags: ["--snapshot-count=10000"],
    rows: [{ key: "seconds", unit: "seconds to catch up", digits: 1 }, ...COMMON_ROWS],
  }),
  scenario("slow-syncs", "every sync of every member takes 1.2 s", situations.allSlowDisks),
  scenario("large-puts", "five puts of 1.4 MB at 10 Mbit/s", situations.largePuts, {
    Host: NetworkHost,
  }),
  scenario("full-links", "puts of 500 kB at 10 Mbit/s", situations.fullLinks, {
    Host: NetworkHost,
  }),
  scenario("cold-list", "a list of 50,000 keys after a reboot", situations.coldList, {
    Host: VolumeHost,
    rows: [
      { key: "seconds", unit: "seconds for the start and the list", digits: 1 },
      // The p99 of 100 pages would hide the only slow one, and the time in which etcd reads its file.
      ...COMMON_ROWS.filter(({ isCount }) => isCount),
    ],
  }),
  scenario("canceled-gets", "gets after a reboot and a canceled burst", situations.canceledGets, {
    Host: VolumeHost,
  }),
  scenario("frozen-volume", "an idle leader on a frozen volume", situations.frozenVolume, {
    Host: VolumeHost,
  }),
  scenario("tls-storm", "1,000 TLS clients connect at once", situations.tlsStorm, {
    Host: CpuHost,
    isMutualTls: true,
    rows: [{ key: "successes", unit: "clients served", digits: 0, isRate: true }, ...COMMON_ROWS],
  }),
  scenario(
    "leader-disk",
    "the leader's syncs take 1.2 s",
    situations.oneSlowMember("leader", "disk"),
    // Whether etcd holds an election here is a matter of chance.
    { rows: [...COMMON_ROWS, KEPT], rounds: 3 },
  ),
  scenario(
    "follower-disk",
    "one follower's syncs take 1.2 s",
    situations.oneSlowMember("follower", "disk"),
    { rows: [...COMMON_ROWS, KEPT] },
  ),
  scenario(
    "follower-link",
    "one follower has 1 Mbit/s",
    situations.oneSlowMember("follower", "link"),
    { Host: NetworkHost, rows: [...COMMON_ROWS, KEPT] },
  ),
];
