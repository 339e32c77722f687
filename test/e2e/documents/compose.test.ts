// The members of compose.yaml form a cluster. Addresses of one machine stand in for the containers.
import { expect } from "bun:test";
import compose from "../../../deploy/container/compose.yaml";
import { CAIRN_VERSION } from "../../../src/base/version.ts";
import { long, needs } from "../../support/marks.ts";
import { terminalRequirements, UserTerminal } from "./user-terminal.ts";

function commandOf([name, { environment, command }]) {
  const variables = Object.entries(environment).map(([key, value]) => `${key}=${value}`);
  return `${variables.join(" ")} ${command} 2>/tmp/${name}.log &`
    .replaceAll("//0.0.0.0:", `//${name}:`)
    .replace(/\/\/m(\d):/g, "//10.0.0.$1:")
    .replace("/var/lib/etcd/", `/var/lib/${name}/`);
}

needs(...terminalRequirements()).describe("compose.yaml", () => {
  long.test("starts three voters of this release", async () => {
    const services = Object.entries(compose.services);
    for (const [, { image }] of services) expect(image).toBe(`cairn:v${CAIRN_VERSION}`);
    const terminal = new UserTerminal();
    try {
      await terminal.type(`JOIN_SECRET=$(openssl rand -hex 32)
${services.map(commandOf).join("\n")}
export ETCDCTL_ENDPOINTS=10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379
until etcdctl endpoint health; do sleep 0.2; done`);
      const members = await terminal.type("etcdctl member list");
      expect(members.match(/, started, m\d, .*, false$/gm)).toHaveLength(3);
    } finally {
      await terminal.close();
    }
  });
});
