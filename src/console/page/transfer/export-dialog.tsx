/** Downloads a key or a prefix as a file. The download starts only once all keys have been read. */
import { useLayoutEffect, useState } from "hono/jsx/dom";
import { byteSizeText } from "../../../base/byte-size.ts";
import { exportKeys, type Selection } from "../../../transfer/index.ts";
import { useAction } from "../parts/action.ts";
import { Dialog } from "../parts/dialog.tsx";
import { NameText } from "../parts/key-link.tsx";
import { ProblemNote, StaleNote } from "../parts/states.tsx";
import { nameOfBytes, textOfName } from "../state/key-name.ts";
import { countOf, countText } from "../text/format.ts";
import { memberStore } from "./member-store.ts";
import { useAbort } from "./use-abort.ts";

const FILE_NAME_LENGTH_MAX = 80;

interface ExportDialogProps {
  readonly from: Selection;
  readonly onClose: () => void;
}

interface ExportedFile {
  readonly url: string;
  readonly bytes: number;
  readonly revision: number;
}

export function ExportDialog({ from, onClose }: ExportDialogProps) {
  const source = nameOfBytes(from.key);
  const [count, setCount] = useState(0);
  const [file, setFile] = useState<ExportedFile | null>(null);
  const newSignal = useAbort();
  const { isBusy, problem, run } = useAction(async () => {
    const signal = newSignal();
    const parts: Blob[] = [];
    let revision = 0;
    for await (const part of exportKeys(memberStore(signal), from)) {
      signal.throwIfAborted();
      // Unlike strings, blobs can be moved out of memory by the browser.
      parts.push(new Blob([part.text]));
      revision = part.revision;
      setCount(part.count);
    }
    const blob = new Blob(parts, { type: "application/x-ndjson" });
    const url = URL.createObjectURL(blob);
    signal.addEventListener("abort", () => URL.revokeObjectURL(url));
    setFile({ url, bytes: blob.size, revision });
  });
  useLayoutEffect(() => void run(), []);
  const words = textOfName(source).match(/[\p{L}\p{N}]+/gu) ?? ["keys"];
  const fileName = `${words.join("-").slice(0, FILE_NAME_LENGTH_MAX)}-${file?.revision}.ndjson`;
  return (
    <Dialog title={from.isPrefix ? "Export a prefix" : "Export a key"} onClose={onClose}>
      <p>Source: {source === "" ? "all keys" : <NameText name={source} />}</p>
      {problem === "" ? (
        <p role="status">
          <strong>{countOf(count, "key")}</strong>
          {file === null
            ? " read …"
            : ` at revision ${countText(file.revision)}, ${byteSizeText(file.bytes)}`}
        </p>
      ) : (
        <ProblemNote text={`Nothing was exported: ${problem}`} />
      )}
      <StaleNote />
      <p class="note">
        The file is not encrypted. It contains the values as they are stored, including secrets.
      </p>
      <div class="actions">
        <button type="button" onClick={onClose}>
          Close
        </button>
        {problem !== "" && (
          <button type="button" disabled={isBusy} onClick={() => run()}>
            Retry
          </button>
        )}
        {file !== null && (
          <a class="button main" href={file.url} download={fileName}>
            Download
          </a>
        )}
      </div>
    </Dialog>
  );
}
