import type { Cluster } from "../../bench/compare/cluster.ts";

/** Lets the scenarios inject faults: POST /restart/MEMBER, or POST /SIGNAL/MEMBER. */
export function serveFaults(cluster: Cluster) {
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    async fetch(request) {
      const [, fault, member] = new URL(request.url).pathname.split("/");
      if (fault === "restart") await cluster.restart(Number(member));
      else process.kill(cluster.pids[Number(member)]!, fault);
      return new Response();
    },
  });
}
