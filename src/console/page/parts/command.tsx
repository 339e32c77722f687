import { CopyButton } from "./copy-button.tsx";

/** Shows a shell command below the sentence that explains it. */
export function Command({ purpose, text }: { readonly purpose: string; readonly text: string }) {
  return (
    <p>
      {purpose}
      <br />
      <code>{text}</code>
      <CopyButton text={text} label="Copy the command" />
    </p>
  );
}
