/** Gives a process its own network and mounts, and runs the commands that change them. */
const ISOLATED_VARIABLE = "CAIRN_ISOLATED";
const SETUP =
  "ip link set lo up && echo 1 > /proc/sys/net/ipv4/ip_forward && " +
  "ip rule add iif lo ipproto icmp blackhole && " +
  'mkdir -p /run/netns && mount -t tmpfs tmpfs /run/netns && exec "$@"';

/**
 * Returns the options for `Bun.spawn` that run a command in new network and mount namespaces, which disappear with it.
 * That needs root. The new network sends no ICMP, so a host does not learn why its packets are lost.
 */
export function isolated(command: readonly string[]) {
  const variables = Object.entries(process.env).filter(([name]) => !/_proxy$/i.test(name));
  return {
    cmd: ["unshare", "--net", "--mount", "sh", "-c", SETUP, "sh", ...command],
    env: { ...Object.fromEntries(variables), [ISOLATED_VARIABLE]: "1" },
  };
}

/** Restarts this process in such namespaces. */
export function isolate(): void {
  if (process.env[ISOLATED_VARIABLE] !== undefined) return;
  const { cmd, env } = isolated(process.argv);
  process.execve(Bun.which("unshare"), cmd, env);
}

export function requireIsolation(): void {
  if (process.env[ISOLATED_VARIABLE] === undefined) throw new Error("call isolate() first");
}

/** Runs the words of `line`, followed by arguments that may contain spaces, and returns the output. */
export function run(line: string, ...rest: string[]): string {
  const { success, stdout, stderr } = Bun.spawnSync([...line.split(" "), ...rest]);
  if (!success) throw new Error(`${line} ${rest.join(" ")}: ${stderr}`);
  return stdout.toString().trim();
}
