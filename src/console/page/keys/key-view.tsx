/** Shows one key: its value in readable form, who set it, and its history. */

import type { DecodedValue } from "../../../api/answers/index.ts";
import { ArchivedKey } from "../parts/compacted.tsx";
import { useHasBeenTrue } from "../parts/has-been-true.ts";
import { keyAddress } from "../parts/key-link.tsx";
import { FreshnessNote, ReadOnlyNote, Shown, Waiting } from "../parts/states.tsx";
import { Tabs } from "../parts/tabs.tsx";
import type { Fields } from "../state/address.ts";
import { findDraft } from "../state/drafts.ts";
import type { KeyName } from "../state/key-name.ts";
import { readLatestChange, type ValueForm } from "../state/keys.ts";
import { useMay } from "../state/permissions.ts";
import { useData } from "../state/use-data.ts";
import { useWrites } from "../state/writes.ts";
import { countOf, countText } from "../text/format.ts";
import { Breadcrumb } from "./breadcrumb.tsx";
import { Changes } from "./changes.tsx";
import { draftId, Editor } from "./editor.tsx";
import { Facts } from "./facts.tsx";
import { TimeLine } from "./history.tsx";
import { KeyActions } from "./key-actions.tsx";
import { Managers } from "./managers.tsx";
import { Hidden } from "./secret.tsx";
import { Value } from "./value.tsx";
import { isSecret, readComparison, readValue } from "./value-of.ts";

const EVERY_MS = 3000;
const NO_KEY = 404;

interface KeyViewProps {
  readonly name: KeyName;
  readonly fields: Fields;
}

export function KeyView({ name, fields }: KeyViewProps) {
  const mayChange = useMay()("change", name);
  const isEditing = useHasBeenTrue(
    mayChange || findDraft(draftId(name)) !== undefined,
    fields.edit !== undefined,
  );
  if (!isEditing) return <KeyDetails name={name} fields={fields} />;
  return (
    <article>
      <Breadcrumb name={name} />
      <Editor name={name} />
    </article>
  );
}

function KeyDetails({ name, fields }: KeyViewProps) {
  const { revision, since, as: form, whole, edit } = fields;
  const asked = { revision, form, isWhole: whole !== undefined };
  const read = (signal: AbortSignal) => readValue(name, asked, signal);
  const value = useData(JSON.stringify(asked), read, revision ? 0 : EVERY_MS, useWrites());
  const { data, previous, problem, isWaiting } = value;
  // The tabs stay while another format is loaded, so that they keep the focus.
  const formats = data ?? previous;
  const editor = keyAddress(name, { edit: "" });
  return (
    <article>
      <Breadcrumb name={name} />
      {edit !== undefined && <ReadOnlyNote />}
      {findDraft(draftId(name)) !== undefined && (
        <p class="caution">
          You have an unsaved draft of this key. <a href={editor}>Continue editing</a>
        </p>
      )}
      {revision !== undefined && !problem?.isDenied && <DeletionNote name={name} />}
      {problem?.status === NO_KEY ? (
        <p class="empty">
          This key {revision ? "did not exist at this revision" : "does not exist"}.
        </p>
      ) : (
        <FreshnessNote of={value} />
      )}
      {problem?.isCompacted && <ArchivedKey name={name} revision={Number(revision)} />}
      {isWaiting && <Waiting for="the value" />}
      {data !== undefined && <Facts value={data} isPast={revision !== undefined} name={name} />}
      <div class="bar">
        {formats !== undefined && <Forms name={name} fields={fields} value={formats} />}
        <KeyActions name={name} value={data} fields={fields} />
      </div>
      {data !== undefined && (
        <>
          <Hidden key={name} isSecret={isSecret(name, data)}>
            {since === undefined ? (
              <Value name={name} fields={fields} value={data} />
            ) : (
              <ChangesSince name={name} fields={fields} version={data.revision} />
            )}
          </Hidden>
          {since === undefined && <Managers managers={data.managers} />}
        </>
      )}
      {!problem?.isDenied && (
        <TimeLine
          name={name}
          shown={data?.revision ?? null}
          since={since === undefined ? null : Number(since)}
        />
      )}
    </article>
  );
}

/** Tells that the key no longer exists, above an earlier value. */
function DeletionNote({ name }: { readonly name: KeyName }) {
  const read = (signal: AbortSignal) => readLatestChange(name, signal);
  const [latest] = useData(name, read, EVERY_MS, useWrites()).data?.entries ?? [];
  if (latest?.type !== "delete") return null;
  return (
    <p class="caution" role="status">
      This key was deleted at revision {countText(latest.revision)}.
    </p>
  );
}

const FORM_NAMES: Readonly<Record<ValueForm, string>> = {
  kubernetes: "Kubernetes object",
  json: "JSON",
  text: "Text",
  hex: "Hex",
};

interface FormsProps {
  readonly name: KeyName;
  readonly fields: Fields;
  readonly value: DecodedValue;
}

function Forms({ name, fields: { revision, since }, value: { type, types } }: FormsProps) {
  return (
    <Tabs
      label="Value format"
      tabs={types.map((form, index) => ({
        name: FORM_NAMES[form],
        address: keyAddress(name, { revision, since, as: index === 0 ? undefined : form }),
        isShown: form === type,
      }))}
    />
  );
}

function ChangesSince({ name, fields, version }: KeyViewProps & { readonly version: number }) {
  const { since, revision, as: form } = fields;
  const read = (signal: AbortSignal) => readComparison(name, [since!, revision], form, signal);
  return (
    <Shown of={useData(`${since} ${revision} ${form}`, read, 0, version)} name="the other revision">
      {([before, after]) => <Comparison name={name} before={before} after={after} />}
    </Shown>
  );
}

interface ComparisonProps {
  readonly name: KeyName;
  readonly before: DecodedValue;
  readonly after: DecodedValue;
}

function Comparison({ name, before, after }: ComparisonProps) {
  return (
    <>
      <p class="note">
        From revision {countText(before.revision)} to {countText(after.revision)}.{" "}
        <a href={keyAddress(name, { revision: String(after.revision) })}>Show the value</a>
      </p>
      {(before.isPart || after.isPart) && (
        <p class="caution">
          Only the beginning is compared, because the value is very long. The rest may differ too.
        </p>
      )}
      {before.bytes !== after.bytes && (
        <p class="note">
          The value changed from {countOf(before.bytes, "byte")} to {countOf(after.bytes, "byte")}.
        </p>
      )}
      <Changes before={withoutRevision(before)} after={withoutRevision(after)} keepsFormat />
    </>
  );
}

/** Removes the revision that objects of Kubernetes have inside, because it always differs. */
function withoutRevision({ text, revision }: DecodedValue): string {
  return text.replace(`\n  resourceVersion: "${revision}"`, "");
}
