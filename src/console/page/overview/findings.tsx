/** Lists the problems of the cluster, each with its remedy. */
import { PRINTED_COMMAND } from "../../../base/printed-command.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { InlineCommand } from "../parts/command.tsx";
import type { Finding } from "../state/cluster.ts";

interface FindingsProps {
  readonly findings: readonly Finding[];
  /** Address of the archive, for which the remedies have a placeholder. */
  readonly archive: string | undefined;
  /** Sentence above the list, which may end with the beginning of the first finding. */
  readonly headline?: string;
}

export function Findings({ findings, archive, headline = "" }: FindingsProps) {
  // The headline introduces a risk with some words of its own.
  const repeated = headline.replace(/^.*? is a risk: /, "");
  return (
    <ul class="findings">
      {findings.map(({ severity, text, remedy }) => (
        <li key={text} class={severity}>
          {text !== repeated && (
            <p>
              <strong>{severity === "fault" ? "Problem" : "Warning"}</strong>{" "}
              {text.replace(repeated, "")}
            </p>
          )}
          <Remedy text={remedy} archive={archive} />
        </li>
      ))}
    </ul>
  );
}

function Remedy({ text, archive }: Pick<FindingsProps, "archive"> & { readonly text: string }) {
  const complete = (command: string) =>
    command.replace(/(?<=^cairn archive \S+ )URL\b/, (url) => (archive ? shellWord(archive) : url));
  return (
    <p>
      {text
        .split(PRINTED_COMMAND)
        .map((part, index) => (index % 2 === 0 ? part : <InlineCommand text={complete(part)} />))}
    </p>
  );
}
