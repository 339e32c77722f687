/** Metrics about prefixes with a quota, of which there are at most a hundred. */
import type { MemberSample } from "../../api/index.ts";
import type { Family, Sample } from "../../base/metrics.ts";

type Use = MemberSample["prefixQuotas"][number];

const NAME_PREFIX = "cairn_prefix_quota_";

/**
 * Replaces the prefixes in a family by "#1", "#2" and so on, because they are parts of keys. The
 * series remain, so that alerts also work for a caller who may not list the quotas.
 */
export function withoutPrefixes(family: Family): Family {
  if (!family.name.startsWith(NAME_PREFIX)) return family;
  const collect = (): Sample[] =>
    [...family.collect()].map(({ value }, index) => ({ labels: [`#${index + 1}`], value }));
  return { ...family, collect };
}

export function prefixQuotaFamilies(member: () => MemberSample): Family[] {
  const family = (
    name: string,
    kind: Family["kind"],
    help: string,
    read: (use: Use) => number,
  ): Family => ({
    name: NAME_PREFIX + name,
    kind,
    help,
    labelNames: ["prefix"],
    collect: () => member().prefixQuotas.map((use) => ({ labels: [use.prefix], value: read(use) })),
  });
  return [
    family(
      "limit_bytes",
      "gauge",
      "Maximum size of the current keys and values under the prefix, or +Inf if there is no limit.",
      ({ limitBytes }) => (limitBytes === 0 ? Number.POSITIVE_INFINITY : limitBytes),
    ),
    family(
      "used_bytes",
      "gauge",
      "Size of the current keys and values under the prefix.",
      ({ usedBytes }) => usedBytes,
    ),
    family(
      "refusals_total",
      "counter",
      "Requests that this member rejected because they exceeded the quota of the prefix.",
      ({ refusedTotal }) => refusedTotal,
    ),
  ];
}
