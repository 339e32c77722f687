/** Gives the degraded scenarios their own network and mounts, and runs the commands that change them. */
const ISOLATED_VARIABLE = "CAIRN_BENCH_ISOLATED";

/** Restarts this process in new network and mount namespaces, which disappear with it. That needs root. */
export function isolate(): void {
  if (process.env[ISOLATED_VARIABLE] !== undefined) return;
  const variables = Object.entries(process.env).filter(([name]) => !/_proxy$/i.test(name));
  const script =
    "ip link set lo up && echo 1 > /proc/sys/net/ipv4/ip_forward && " +
    'mkdir -p /run/netns && mount -t tmpfs tmpfs /run/netns && exec "$@"';
  process.execve(
    Bun.which("unshare"),
    ["unshare", "--net", "--mount", "sh", "-c", script, "sh", ...process.argv],
    { ...Object.fromEntries(variables), [ISOLATED_VARIABLE]: "1" },
  );
}

/** Runs the words of `line`, followed by arguments that may contain spaces, and returns the output. */
export function run(line: string, ...rest: string[]): string {
  const { success, stdout, stderr } = Bun.spawnSync([...line.split(" "), ...rest]);
  if (!success) throw new Error(`${line} ${rest.join(" ")}: ${stderr}`);
  return stdout.toString().trim();
}
