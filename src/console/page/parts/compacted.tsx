import { useCluster } from "../state/cluster.ts";
import type { KeyName } from "../state/key-name.ts";
import { undeleteCommand } from "../state/past.ts";
import { useMay } from "../state/permissions.ts";
import { Command } from "./command.tsx";

interface CompactedProps {
  readonly prefix: KeyName;
  /** Time or revision. */
  readonly at: string | number;
}

/** Explains how to restore keys from a state that only the archive still has. */
export function Compacted(props: CompactedProps) {
  return (
    <div class="caution content" role="status">
      <p>The cluster's history does not reach back that far: it was compacted, or began later.</p>
      {useMay()("administer") ? <ForRoot {...props} /> : <ForOthers {...props} />}
    </div>
  );
}

function ForRoot({ prefix, at }: CompactedProps) {
  const { data } = useCluster();
  if (data !== undefined && data.archive === undefined) {
    return <p>The cluster has no archive, so only a snapshot can have these keys.</p>;
  }
  return (
    <Command
      purpose="This command finds the keys that were deleted since in the archive. Add --yes to restore them:"
      text={undeleteCommand(prefix, at)}
    />
  );
}

/** Only root learns where the archive is, so the command would fail for other users. */
function ForOthers({ prefix, at }: CompactedProps) {
  return (
    <Command
      purpose="If the cluster has an archive, ask a user with the root role to find the deleted keys with this command:"
      text={undeleteCommand(prefix, at)}
    />
  );
}
