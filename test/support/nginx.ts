// nginx in front of a cluster, on loopback.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onFreePorts } from "../../src/client/embed/free-ports.ts";
import { repositoryDirectory } from "./reference.ts";
import { until } from "./until.ts";

export const SHIPPED = readFileSync(
  join(repositoryDirectory, "deploy", "nginx", "cairn.conf"),
  "utf8",
);

export function startNginx(configuration: string, urls: readonly string[]) {
  return onFreePorts(1, async ([port]) => {
    const prefix = mkdtempSync(join(tmpdir(), "cairn-nginx-"));
    const site = configuration
      .replace("127.0.0.1:8379", `127.0.0.1:${port}`)
      .replace(/10\.0\.0\.(\d):2379/g, (_, n) => new URL(urls[n - 1]!).host);
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
      (name) => `${name}_temp_path ${name};`,
    );
    writeFileSync(
      join(prefix, "nginx.conf"),
      `daemon off; master_process off; pid nginx.pid; error_log error.log; events {}
       http { access_log off; ${paths.join(" ")} ${site} }`,
    );
    const command = ["nginx", "-p", prefix, "-c", "nginx.conf", "-e", "error.log"];
    const nginx = Bun.spawn(command, { stderr: "inherit" });
    const url = `http://127.0.0.1:${port}`;
    const isUp = () =>
      fetch(`${url}/version`).then(
        ({ ok }) => ok,
        () => false,
      );
    await until(async () => nginx.exitCode !== null || (await isUp()));
    if (nginx.exitCode !== null) throw new Error(readFileSync(join(prefix, "error.log"), "utf8"));
    const stop = async () => {
      nginx.kill("SIGKILL");
      await nginx.exited;
      rmSync(prefix, { recursive: true });
    };
    return { url, [Symbol.asyncDispose]: stop };
  });
}
