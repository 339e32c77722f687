import { useState } from "hono/jsx/dom";
import { byteSizeText } from "../../../base/byte-size.ts";
import type { StoredRecord } from "../../../transfer/index.ts";
import { keyAddress, NameText } from "../parts/key-link.tsx";
import { List } from "../parts/paged-list.tsx";
import { WriteDialog } from "../parts/write-dialog.tsx";
import { goTo } from "../state/address.ts";
import { exactText, type KeyName, textOfName } from "../state/key-name.ts";
import type { ChangeSince } from "../state/past.ts";
import { refreshKeys } from "../state/writes.ts";
import { countOf, countText, expiryText } from "../text/format.ts";
import { memberStore } from "../transfer/member-store.ts";
import { type PlannedKey, planKeysBack, putKeysBack } from "../transfer/put-back.ts";
import { type KeyRestore, planKeyRestore, restoreKey } from "../transfer/restore-key.ts";
import { useAbort } from "../transfer/use-abort.ts";
import { Changes } from "./changes.tsx";
import { Hidden } from "./secret.tsx";
import { isSecret } from "./value-of.ts";

interface RestoreDialogProps {
  readonly name: KeyName;
  readonly revision: number;
  readonly onClose: () => void;
}

/** Shows which value a restore writes, which one it replaces, and when the key then expires. */
export function RestoreDialog({ name, revision, onClose }: RestoreDialogProps) {
  const [wantsExpiry, setWantsExpiry] = useState(true);
  const newSignal = useAbort();
  const write = async (plan: KeyRestore) => {
    await restoreKey(name, plan, wantsExpiry && !plan.hasExpired, newSignal());
    goTo(keyAddress(name));
  };
  const choice = (withExpiry: boolean, label: string) => (
    <label class="check">
      <input
        type="radio"
        name="expiry"
        checked={wantsExpiry === withExpiry}
        onChange={() => setWantsExpiry(withExpiry)}
      />
      {label}
    </label>
  );
  return (
    <WriteDialog
      title="Restore an earlier value"
      action="Restore"
      read={() => planKeyRestore(name, revision, newSignal())}
      write={write}
      onClose={onClose}
    >
      {({ before, now, hasExpired }) => (
        <>
          <p>
            <NameText name={name} /> gets the value of{" "}
            <strong>revision {countText(before.revision)}</strong>
            {now === undefined
              ? ". The key does not exist now."
              : `, which replaces revision ${countText(now.revision)}.`}
          </p>
          <Difference name={name} before={before} now={now} />
          {hasExpired || expiryOf(before) === expiryOf(now) ? (
            <p class={hasExpired ? "caution" : undefined}>
              {hasExpired && "That version has expired, so only its value is restored. "}
              Afterwards, the key {expiryOf(now)}.
            </p>
          ) : (
            <div>
              {choice(true, `The value and its expiry: the key ${expiryOf(before)}.`)}
              {choice(false, `Only the value: the key ${expiryOf(now)}.`)}
            </div>
          )}
        </>
      )}
    </WriteDialog>
  );
}

const SKIPPED: Partial<Record<PlannedKey["state"], string>> = {
  held: "not restored, because it is a lock or a registration",
  expired: "not restored, because it has expired",
};

interface PrefixRestoreDialogProps extends Omit<RestoreDialogProps, "name"> {
  readonly prefix: KeyName;
  /** The keys to restore, with the revisions that the user has seen. */
  readonly lost: readonly ChangeSince[];
}

/** Confirms the restore of listed keys, and names those that will expire or be skipped. */
export function PrefixRestoreDialog({ prefix, revision, lost, onClose }: PrefixRestoreDialogProps) {
  const newSignal = useAbort();
  const readLeased = async () => {
    const signal = newSignal();
    const leased: { name: KeyName; outcome: string }[] = [];
    let count = lost.length;
    let overwritten = lost.filter(({ now }) => now !== null).length;
    for await (const { name, write, state } of planKeysBack(
      memberStore(signal),
      prefix,
      revision,
      lost,
      signal,
    )) {
      if (write.lease === undefined) continue;
      const skipped = SKIPPED[state];
      if (skipped !== undefined) count--;
      if (skipped !== undefined && write.expected > 0) overwritten--;
      leased.push({ name, outcome: skipped ?? expiryOf(write) });
    }
    if (count > 0) return { leased, count, overwritten };
    throw new Error(
      "Nothing can be restored, because each key has expired, or is a lock or a registration.",
    );
  };
  // If the revision has been compacted since it was listed, the view then shows the command for the archive instead.
  const reload = (error: unknown): never => {
    refreshKeys();
    throw error;
  };
  return (
    <WriteDialog
      title="Restore earlier values"
      action="Restore"
      read={() => readLeased().catch(reload)}
      write={async () => void putKeysBack(prefix, revision, lost)}
      onClose={onClose}
    >
      {({ leased, count, overwritten }) => (
        <>
          <p>
            This restores the value and the expiry that{" "}
            {count < lost.length && `${countText(count)} of `}
            {countOf(lost.length, "listed key")} had at{" "}
            <strong>revision {countText(revision)}</strong>, and overwrites{" "}
            {countOf(overwritten, "current value")}. Keys that were written after they were listed
            are skipped.
          </p>
          <List
            noun="expiring key"
            rows={leased}
            columns={[
              { name: "Key", cell: ({ name }) => <NameText name={name} /> },
              { name: "Afterwards", cell: ({ outcome }) => outcome },
            ]}
            textOf={({ name }) => textOfName(name)}
            empty="None of them will expire."
            pageRows={8}
          />
        </>
      )}
    </WriteDialog>
  );
}

function expiryOf(record: StoredRecord | undefined): string {
  const expiresAt = record?.expiry && new Date(record.expiry.deadlineMs).toISOString();
  return expiryText({ lease: record?.lease, expiresAt });
}

function Difference({ name, before, now }: Pick<KeyRestore, "before" | "now"> & { name: KeyName }) {
  const [written, replaced] = [exactText(before.value), now ? exactText(now.value) : ""];
  if (written === null || replaced === null) {
    return (
      <p class="note">
        A value is binary. The restored one has {byteSizeText(before.value.length)}.
      </p>
    );
  }
  return (
    <Hidden isSecret={[written, replaced].some((text) => isSecret(name, { text }))}>
      <Changes before={replaced} after={written} />
    </Hidden>
  );
}
