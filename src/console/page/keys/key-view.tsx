/** Shows one key: its value in readable form, who set it, and its history. */

import type { DecodedValue } from "../../../api/answers/index.ts";
import { keyAddress } from "../parts/key-link.tsx";
import { ProblemNote, ReadFailure, ReadOnlyNote, Waiting } from "../parts/states.tsx";
import { Tabs } from "../parts/tabs.tsx";
import type { Fields } from "../state/address.ts";
import { findDraft } from "../state/drafts.ts";
import type { KeyName } from "../state/key-name.ts";
import type { ValueForm } from "../state/keys.ts";
import { type Loaded, useData } from "../state/use-data.ts";
import { mayWrite, useWrites } from "../state/writes.ts";
import { countOf, countText } from "../text/format.ts";
import { Breadcrumb } from "./breadcrumb.tsx";
import { Changes } from "./changes.tsx";
import { Editor } from "./editor.tsx";
import { Facts } from "./facts.tsx";
import { TimeLine } from "./history.tsx";
import { KeyActions } from "./key-actions.tsx";
import { Managers } from "./managers.tsx";
import { Hidden } from "./secret.tsx";
import { Value } from "./value.tsx";
import { isSecret, readValue, valuePath } from "./value-of.ts";

const EVERY_MS = 3000;
const NO_KEY = 404;

interface KeyViewProps {
  readonly name: KeyName;
  readonly fields: Fields;
}

export function KeyView({ name, fields }: KeyViewProps) {
  if (fields.edit === undefined || !mayWrite()) return <KeyDetails name={name} fields={fields} />;
  return (
    <article>
      <Breadcrumb name={name} />
      <Editor name={name} />
    </article>
  );
}

function KeyDetails({ name, fields }: KeyViewProps) {
  const { revision, since, as: form, whole, edit } = fields;
  const path = valuePath(name, { revision, form, isWhole: whole !== undefined });
  const value = useData(
    `${path} ${useWrites()}`,
    (signal) => readValue(path, signal),
    revision ? 0 : EVERY_MS,
  );
  const { data, problem, isWaiting } = value;
  const editor = keyAddress(name, { edit: "" });
  return (
    <article class={isWaiting ? "stale" : ""}>
      <Breadcrumb name={name} />
      {edit !== undefined && <ReadOnlyNote />}
      {findDraft(editor) !== undefined && mayWrite() && (
        <p class="caution">
          You have an unsaved draft of this key. <a href={editor}>Continue editing</a>
        </p>
      )}
      {problem !== undefined && <Missing of={value} isPast={revision !== undefined} />}
      {data === undefined && problem === undefined && <Waiting for="the value" />}
      {data !== undefined && (
        <>
          <Facts value={data} isPast={revision !== undefined} name={name} />
          <div class="bar">
            <Forms name={name} fields={fields} value={data} />
            <KeyActions name={name} value={data} isPast={revision !== undefined} />
          </div>
          <Hidden key={name} isSecret={isSecret(name, data)}>
            {since === undefined ? (
              <Value name={name} fields={fields} value={data} />
            ) : (
              <ChangesSince name={name} since={since} form={form} value={data} />
            )}
          </Hidden>
          {since === undefined && <Managers managers={data.managers} />}
        </>
      )}
      <TimeLine
        name={name}
        shown={data?.revision ?? null}
        since={since === undefined ? null : Number(since)}
      />
    </article>
  );
}

function Missing({
  of: { problem, data },
  isPast,
}: {
  readonly of: Loaded<DecodedValue>;
  readonly isPast: boolean;
}) {
  if (problem!.status !== NO_KEY)
    return <ReadFailure problem={problem!} hasData={data !== undefined} />;
  const when = isPast ? "did not exist at this revision" : "does not exist";
  return <p class="empty">This key {when}.</p>;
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

interface ChangesSinceProps {
  readonly name: KeyName;
  readonly since: string;
  readonly form: string | undefined;
  readonly value: DecodedValue;
}

function ChangesSince({ name, since, form, value }: ChangesSinceProps) {
  const path = valuePath(name, { revision: since, form });
  const { data, problem } = useData(path, (signal) => readValue(path, signal));
  if (problem !== undefined) return <ProblemNote text={problem.message} />;
  if (data === undefined) return <Waiting for="the other revision" />;
  return (
    <>
      <p class="note">
        From revision {countText(data.revision)} to {countText(value.revision)}.{" "}
        <a href={keyAddress(name, { revision: String(value.revision) })}>Show the value</a>
      </p>
      {(data.isPart || value.isPart) && (
        <p class="note">Only the beginning is compared, because the value is long.</p>
      )}
      {data.bytes !== value.bytes && (
        <p class="note">
          The value changed from {countOf(data.bytes, "byte")} to {countOf(value.bytes, "byte")}.
        </p>
      )}
      <Changes before={withoutRevision(data)} after={withoutRevision(value)} />
    </>
  );
}

/** Removes the revision that objects of Kubernetes have inside, because it always differs. */
function withoutRevision({ text, revision }: DecodedValue): string {
  return text.replace(`\n  resourceVersion: "${revision}"`, "");
}
