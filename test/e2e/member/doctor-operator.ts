// Runs the doctor against a real cluster, and the commands that it prints.

import { PRINTED_COMMAND } from "../../../src/base/printed-command.ts";
import { shellWord } from "../../../src/base/shell-word.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses, quickCluster } from "../../support/cluster/cluster-processes.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { runProgram } from "../../support/run-program.ts";

const ROLES = ["ctl", "util", "cert", "archive", "bench"].map(
  (role) => `${role}) ${cairnCommand(role).map(shellWord).join(" ")} "$@";;`,
);
const CAIRN = `cairn() { role=$1; shift; case $role in ${ROLES.join(" ")} esac; }`;

export class Operator {
  constructor(cluster, member = cluster.members[0]) {
    this.cluster = cluster;
    this.environment = { ETCDCTL_ENDPOINTS: member.endpoint, ETCDCTL_COMMAND_TIMEOUT: "30s" };
    this.doctorFlags = "--command-timeout=5s";
  }

  try(commands) {
    const { cluster, environment } = this;
    const cmd = ["bash", "-ec", `${CAIRN}\n${commands}`];
    return runProgram({ cmd, cwd: cluster.directory, environment, limitMs: WAIT_MS });
  }

  async do(commands) {
    const { code, stdout, stderr } = await this.try(commands);
    if (code !== 0) throw new Error(`${commands}: status ${code}\n${stdout}${stderr}`);
    return stdout;
  }

  async report() {
    const { stdout, stderr } = await this.try(`unset ETCDCTL_COMMAND_TIMEOUT
      cairn ctl doctor -w json ${this.doctorFlags}`);
    if (stdout === "") throw new Error(stderr);
    this.latest = stdout;
    return JSON.parse(stdout);
  }

  async #wait(what, isPresent, advice = "") {
    let finding;
    const isDone = async () => {
      const { findings } = await this.report();
      finding = findings.find((each) => what.test(each.what) && each.remedy.includes(advice));
      return (finding !== undefined) === isPresent;
    };
    await this.cluster.wait(`${what}`, isDone).catch((error) => {
      throw new Error(`${this.latest}\n${error.message}`);
    });
    return finding;
  }

  finding(what) {
    return this.#wait(what, true);
  }

  gone(what) {
    return this.#wait(what, false);
  }

  /** Returns the printed command that begins with `start`. */
  async command(what, start, values = {}) {
    // A member measures its prefixes only from time to time, so a part of the advice can come later.
    const { remedy } = await this.#wait(what, true, start);
    const command = remedy
      .match(new RegExp(PRINTED_COMMAND, "g"))
      ?.find((each) => each.startsWith(start));
    if (command === undefined) throw new Error(`no ${start} in: ${remedy}`);
    return command.replace(/\b[A-Z][A-Z_]*\b/g, (name) => shellWord(`${values[name] ?? name}`));
  }

  async fix(what, start, values) {
    await this.do(await this.command(what, start, values));
    await this.gone(what);
  }
}

/** Starts a cluster whose members get the flags that `flagsOf` returns for them. */
export async function start(size, flagsOf = () => [], options = {}) {
  const cluster = new ClusterProcesses({
    command: cairnCommand("server"),
    size,
    ...quickCluster,
    ...options,
  });
  try {
    for (let count = 0; count < size; count++) await cluster.make();
    for (const member of cluster.members) {
      member.spawn([
        ...cluster.flagsOf("new"),
        "--strict-reconfig-check=false",
        ...flagsOf(member, cluster),
      ]);
    }
    await cluster.waitHealthy();
    return cluster;
  } catch (error) {
    await cluster.remove();
    throw error;
  }
}
