import { Command } from "../parts/command.tsx";
import { useConnection } from "../state/status.ts";

/** Shows a command that restores the running cluster, unless that cluster could not commit it. */
export function LiveRestore(props: Parameters<typeof Command>[0]) {
  const { status } = useConnection();
  if (status?.hasLeader && !status.isCutOff) return <Command {...props} />;
  return <p class="note">The running cluster can be restored once it has a leader again.</p>;
}
