/** Lists the problems of the cluster, each with its remedy. */
import { PRINTED_COMMAND } from "../../../base/printed-commands.ts";
import { CopyButton } from "../parts/copy-button.tsx";
import type { Finding } from "../state/cluster.ts";

interface FindingsProps {
  readonly findings: readonly Finding[];
  /** Sentence above the list, which may be the beginning of the first finding. */
  readonly headline?: string;
}

export function Findings({ findings, headline = "" }: FindingsProps) {
  return (
    <ul class="findings">
      {findings.map(({ severity, text, remedy }) => (
        <li key={text} class={severity}>
          {text !== headline && (
            <p>
              <strong>{severity === "fault" ? "Problem" : "Warning"}</strong>{" "}
              {text.replace(headline, "")}
            </p>
          )}
          <Remedy text={remedy} />
        </li>
      ))}
    </ul>
  );
}

function Remedy({ text }: { readonly text: string }) {
  return (
    <p>
      {text.split(PRINTED_COMMAND).map((part, index) =>
        index % 2 === 0 ? (
          part
        ) : (
          <>
            <code>{part}</code>
            <CopyButton text={part} label="Copy the command" />
          </>
        ),
      )}
    </p>
  );
}
