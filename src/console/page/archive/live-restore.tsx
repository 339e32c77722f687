import { Command } from "../parts/command.tsx";
import { useConnection } from "../state/status.ts";

/** Shows a command that restores the running cluster, unless that cluster could not commit it. */
export function LiveRestore(props: Parameters<typeof Command>[0]) {
  const { status } = useConnection();
  if (!status?.hasLeader || status.isCutOff) {
    return <p class="note">The running cluster can be restored once it has a leader again.</p>;
  }
  // The holder of a witness accepts writes by itself, but a restore needs both voters.
  if (status.witness?.holder !== undefined && status.connectedVoters < status.voters) {
    return (
      <Command
        purpose={
          "The running cluster cannot be restored while one of its two voters is missing. Start that member. " +
          "If it is permanently lost, remove it first:"
        }
        text="cairn ctl member remove ID"
      />
    );
  }
  return <Command {...props} />;
}
