/** A copy of the source in which faults are tried, to see whether the tests notice them. */
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface Edit {
  /** Path below `src`. */
  readonly file: string;
  /** Text that the file has exactly once. */
  readonly from: string;
  readonly to: string;
}

const ROOT = join(import.meta.dir, "../../..");
const ALWAYS = ["src", "build", "bunfig.toml", "test/support", "package.json"];

export class ChangedSource {
  readonly directory = mkdtempSync(join(tmpdir(), "changed-source-"));

  /** `paths` are copied besides `src`. */
  constructor(paths: readonly string[] = []) {
    for (const path of [...ALWAYS, ...paths]) {
      cpSync(join(ROOT, path), join(this.directory, path), { recursive: true });
    }
    symlinkSync(join(ROOT, "node_modules"), join(this.directory, "node_modules"));
  }

  /** Runs something with the edits made. Throws where one does not fit the source any more. */
  with<Result>(edits: readonly Edit[], run: () => Result): Result {
    using _ = this.apply(edits);
    return run();
  }

  /** Makes the edits. Disposing of the result reverts them. */
  apply(edits: readonly Edit[]): Disposable {
    using undo = new DisposableStack();
    for (const { file, from, to } of edits) {
      const path = join(this.directory, "src", file);
      const text = readFileSync(path, "utf8");
      if (text.split(from).length !== 2) throw new Error(`${file} does not have once: ${from}`);
      undo.defer(() => writeFileSync(path, text));
      writeFileSync(
        path,
        text.replace(from, () => to),
      );
    }
    return undo.move();
  }

  remove(): void {
    rmSync(this.directory, { recursive: true });
  }
}
