import { Chart } from "../parts/chart.tsx";
import type { Load } from "../state/cluster.ts";
import { latencyText, rounded } from "../text/format.ts";

export function Curves({ load: { history } }: { readonly load: Load }) {
  const { stepSeconds, requestsPerSecond, p99Ms, diskSyncP99Ms } = history;
  const perSecond = (value: number) => `${rounded(value)}/s`;
  return (
    <section>
      <h2>Recent activity</h2>
      <div class="curves">
        <Chart
          title="Requests"
          values={requestsPerSecond}
          stepSeconds={stepSeconds}
          text={perSecond}
        />
        <Chart title="p99 latency" values={p99Ms} stepSeconds={stepSeconds} text={latencyText} />
        <Chart
          title="p99 disk sync"
          values={diskSyncP99Ms}
          stepSeconds={stepSeconds}
          text={latencyText}
        />
      </div>
    </section>
  );
}
