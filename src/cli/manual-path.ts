/** Finds the manual that was installed with the executable, so that printed paths lead to files that the user has. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";

const PAGE = /(?<![\w./-])docs\/(?:README|(?:guides|reference)\/[\w-]+)\.md/g;
/** A page that tells cairn's manual from another project's `docs`. */
const OWN_PAGE = "docs/getting-started/is-cairn-for-you.md";

/** Makes the paths of the manual's pages in a text absolute. Without an installed manual, they stay relative. */
export function withManualPaths(text: string, executable: string = process.execPath): string {
  return text.replace(PAGE, (page) => {
    const root = rootsBeside(executable).find((each) => existsSync(join(each, OWN_PAGE)));
    return root === undefined ? page : join(root, page);
  });
}

function rootsBeside(executable: string): string[] {
  const directory = dirname(executable);
  const [project] = directory.split(/[/\\]node_modules[/\\]/);
  return [
    // An unpacked release.
    directory,
    // `dist` in a clone, or `lib` in a package that was installed from git.
    join(directory, ".."),
    // The npm package of a platform, which has only the executable.
    join(project!, "node_modules", "cairn-kv"),
    // The .deb and .rpm packages.
    join(directory, "..", "share", "doc", "cairn-kv"),
    // `dist/aot` in a clone.
    join(directory, "..", ".."),
  ];
}
