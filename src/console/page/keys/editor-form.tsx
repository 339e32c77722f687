/** Edits a value. Every change is kept as a draft, and a save is conditional on the revision that was edited. */
import { useLayoutEffect, useRef, useState } from "hono/jsx/dom";
import { useAction } from "../parts/action.ts";
import { Confirmation } from "../parts/dialog.tsx";
import { useElementEffect } from "../parts/element-effect.ts";
import { keyAddress, NameText } from "../parts/key-link.tsx";
import { ProblemNote, ReadOnlyNote } from "../parts/states.tsx";
import { goTo } from "../state/address.ts";
import { type Base, type Draft, discardDraft, findDraft, keepDraft } from "../state/drafts.ts";
import { type KeyName, nameOfInput, textOfName } from "../state/key-name.ts";
import { type Entry, readEntry } from "../state/keys.ts";
import { useMay } from "../state/permissions.ts";
import { denial, Problem } from "../state/requests.ts";
import { type Seen, writeKey } from "../state/writes.ts";
import { formatJson, jsonError, looksLikeJson, minifyJson } from "../text/json.ts";
import { withLineEndsOf } from "../text/line-ends.ts";
import { Conflict, Objection } from "./conflict.tsx";

/** Returns null unless the entry has a value that a text field preserves. */
export function baseOf(entry: Entry | null): Base | null {
  if (entry === null) return null;
  const { value, revision, lease } = entry;
  const isEditable = typeof value === "string" && withLineEndsOf(value, value) === value;
  return isEditable ? { value, revision, lease } : null;
}

/** Returns the state of the form before anything is typed. A text field has only line feeds. */
export function draftOf(id: string, name: string, base: Base | null): Draft {
  return {
    id,
    name,
    initialName: name,
    text: withLineEndsOf("", base?.value ?? "")!,
    ttl: "",
    base,
  };
}

function isModified({ id, name, initialName, text, base }: Draft): boolean {
  return name !== initialName || text !== draftOf(id, name, base).text;
}

/** Reason why the latest save did not write anything. */
type Obstacle =
  | { readonly kind: "conflict"; readonly theirs: Entry | null }
  | { readonly kind: "unreadable" }
  | { readonly kind: "json"; readonly error: string; readonly seen: Expected };

type Expected = Seen | null | "unreadable";

/** Writes a draft if the key is still in the state `seen`. Otherwise, returns the conflict. */
async function save(key: KeyName, draft: Draft, seen: Expected): Promise<Obstacle | null> {
  const value = withLineEndsOf(draft.base?.value ?? "", draft.text)!;
  try {
    await writeKey(key, value, seen, { ttl: draft.ttl.trim() });
    return null;
  } catch (error) {
    if (!(error instanceof Problem) || !error.isConflict) throw error;
  }
  return { kind: "conflict", theirs: await readEntry(key) };
}

interface EditorFormProps {
  /** Null for a new key, whose name the user enters. */
  readonly name: KeyName | null;
  readonly initial: Draft;
  /** Address to return to without saving. */
  readonly back: string;
}

export function EditorForm({ name, initial, back }: EditorFormProps) {
  const form = useRef<HTMLFormElement>(null);
  const [draft, setDraft] = useState(initial);
  const [obstacle, setObstacle] = useState<Obstacle | null>(null);
  const [formatError, setFormatError] = useState<string | null>(null);
  /** Draft that "Use their value" has replaced. */
  const [replaced, setReplaced] = useState<Draft | null>(null);
  const [isDiscarding, setIsDiscarding] = useState(false);
  const { id, base } = draft;
  const may = useMay();
  const key = name ?? nameOfInput(draft.name);
  const maySave =
    may("write", key) || (name === null && may("create", nameOfInput(draft.initialName), true));

  const field = (own: string) => form.current!.elements.namedItem(own) as HTMLInputElement | null;
  const update = (next: Draft) => {
    setDraft(next);
    setFormatError(null);
    if (isModified(next)) keepDraft(next);
    else discardDraft(id);
  };
  const replace = (next: Draft) => {
    field("text")!.value = next.text;
    update(next);
  };
  // The fields are filled at once, before anything can be typed. They can only get the focus once they are on the page.
  useLayoutEffect(() => {
    for (const own of ["name", "ttl", "text"] as const) {
      const input = field(own);
      if (input !== null) input.value = initial[own];
    }
  }, []);
  useElementEffect(form, () => (field("name") ?? field("text"))!.focus(), []);
  const onInput = (event: Event) => {
    const { name: own, value } = event.target as HTMLInputElement;
    // A conflict belongs to a name, and a syntax error to a text.
    if (own === "name" || obstacle?.kind === "json") setObstacle(null);
    update({ ...draft, [own]: value });
  };

  const { isBusy, problem, run } = useAction(async (seen: Expected, isJsonChecked: boolean) => {
    if (key === "") throw new Error("Enter a name for the key.");
    if (!may("write", key)) throw denial();
    if (!may("read", key) && seen !== "unreadable") return setObstacle({ kind: "unreadable" });
    const wasJson = base !== null && looksLikeJson(base.value) && jsonError(base.value) === null;
    const error = wasJson && isJsonChecked ? jsonError(draft.text) : null;
    if (error !== null) return setObstacle({ kind: "json", error, seen });
    const { href } = location;
    const conflict = await save(key, draft, seen);
    if (conflict !== null) return setObstacle(conflict);
    // The user may have moved on while the request was pending.
    if (findDraft(id)?.text === draft.text) discardDraft(id);
    if (location.href === href) goTo(may("read", key) ? keyAddress(key) : back, true);
  });
  const submit = (event: Event) => {
    event.preventDefault();
    void run(base, true);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (isDiscarding) return;
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) submit(event);
    else if (event.key === "Enter" && event.target === field("name") && !event.isComposing) {
      // The browser would submit the form before the value has been typed.
      event.preventDefault();
      field("text")!.focus();
    }
    if (event.key === "Escape" && !isModified(draft)) goTo(back);
  };
  const reformat = (format: (text: string) => string) => {
    const error = jsonError(draft.text);
    if (error === null) replace({ ...draft, text: format(draft.text) });
    else setFormatError(error);
  };
  const theirs = name !== null && obstacle?.kind === "conflict" ? baseOf(obstacle.theirs) : null;
  const takeTheirs = () => {
    setReplaced(draft);
    setObstacle(null);
    replace(draftOf(id, draft.name, theirs));
  };
  const undo = () => {
    replace(replaced!);
    setReplaced(null);
  };
  const discard = () => {
    discardDraft(id);
    goTo(back);
  };

  return (
    <form ref={form} class="editor" onSubmit={submit} onInput={onInput} onKeyDown={onKeyDown}>
      {name === null && <NewKeyFields isBusy={isBusy} />}
      {name === null && textOfName(key) !== draft.name && (
        <p class="caution">
          The key will be named <NameText name={key} />, because <code>\x</code> and two digits
          stand for a byte. For a backslash, write <code>\x5c</code>.
        </p>
      )}
      <label>
        Value
        <textarea
          name="text"
          rows={obstacle?.kind === "conflict" ? 8 : 16}
          readonly={isBusy}
          spellCheck="false"
          autocomplete="off"
        />
      </label>
      <Notes draft={draft} />
      {!maySave && (
        <div class="caution content" role="alert">
          <p>
            <strong>You cannot save this now.</strong> Your text stays here.
          </p>
          <ReadOnlyNote />
        </div>
      )}
      {replaced !== null && !isModified(draft) && (
        <p role="status">
          The editor now has their value.{" "}
          <button type="button" class="quiet" onClick={undo}>
            Restore my text
          </button>
        </p>
      )}
      {formatError !== null && <ProblemNote text={`This is not valid JSON: ${formatError}`} />}
      {obstacle?.kind === "json" && (
        <Objection
          reason="the previous value was JSON, and this text is not"
          detail={obstacle.error}
          isBusy={isBusy}
          onSave={() => run(obstacle.seen, false)}
        />
      )}
      {obstacle?.kind === "unreadable" && (
        <Objection
          reason="you may not read this key, so the page cannot tell whether it exists"
          detail="Saving replaces any value and expiry that it has."
          isBusy={isBusy}
          onSave={() => run("unreadable", false)}
        />
      )}
      {obstacle?.kind === "conflict" && (
        <Conflict
          base={base}
          theirs={obstacle.theirs}
          ttl={draft.ttl.trim()}
          isBusy={isBusy}
          onOverwrite={() => run(obstacle.theirs, true)}
          onUseTheirs={theirs === null ? null : takeTheirs}
        />
      )}
      {problem !== "" && <ProblemNote text={problem} />}
      <div class="bar">
        <div class="actions">
          {looksLikeJson(draft.text) && (
            <>
              <button type="button" disabled={isBusy} onClick={() => reformat(formatJson)}>
                Format JSON
              </button>
              <button type="button" disabled={isBusy} onClick={() => reformat(minifyJson)}>
                Minify
              </button>
            </>
          )}
        </div>
        <div class="actions">
          <button
            type="button"
            onClick={() => (isModified(draft) ? setIsDiscarding(true) : discard())}
          >
            Cancel
          </button>
          <button
            type="submit"
            class="main"
            disabled={isBusy || !maySave || obstacle?.kind === "conflict"}
          >
            Save
          </button>
        </div>
      </div>
      {isDiscarding && (
        <Confirmation
          title="Discard the draft"
          action="Discard"
          onConfirm={discard}
          onClose={() => setIsDiscarding(false)}
        >
          Your changes have not been saved.
        </Confirmation>
      )}
    </form>
  );
}

function NewKeyFields({ isBusy }: { readonly isBusy: boolean }) {
  return (
    <div class="fields">
      <label>
        Name
        <input name="name" readonly={isBusy} spellCheck="false" autocomplete="off" />
      </label>
      <label>
        Time to live (optional)
        <input name="ttl" readonly={isBusy} placeholder="30s, 10m, 1h" autocomplete="off" />
      </label>
    </div>
  );
}

/** Says what a save preserves, and where the draft is kept. */
function Notes({ draft: { id, base } }: { readonly draft: Draft }) {
  const kept = findDraft(id);
  const notes = [
    base?.lease !== undefined && `The key keeps lease ${base.lease}.`,
    base?.value.includes("\r") && "Line endings stay CRLF.",
    kept?.survivesReload && "Your draft is kept in this tab.",
  ];
  return (
    <p class="note">
      {notes.filter(Boolean).join(" ")}{" "}
      {kept?.survivesReload === false && (
        <span class="warn">
          This draft looks like a credential or is too large, so it is only kept in memory. A reload
          discards it.
        </span>
      )}
    </p>
  );
}
