/**
 * `snapshot files`: prints the contents of a member's snapshot files. The member may be running.
 */
import { memberPaths } from "../../base/member-paths.ts";
import { hexId } from "../../state/cluster/index.ts";
import { readSnapshotFiles, type SnapshotFileContent } from "../../wal/index.ts";
import { badArguments, ExitCode, ExitError, type FlagSet } from "../args/index.ts";
import { type JsonText, jsonList, jsonObject, jsonString, tableText } from "../output/index.ts";
import type { UtilityContext } from "./context.ts";
import { withExpectedErrors } from "./expected-errors.ts";

const HEADINGS = ["FILE", "INDEX", "TERM", "MEMBER", "CLUSTER", "VOTERS", "LEARNERS"];

export async function printSnapshotFiles(context: UtilityContext, flags: FlagSet): Promise<void> {
  if (flags.words.length > 0) badArguments("snapshot files takes no arguments");
  if (flags.text("data-dir") === "") badArguments("snapshot files requires --data-dir");
  const print = printerOf(flags.text("write-out"));
  const { snapshotDirectory } = memberPaths(flags.text("data-dir"), "");
  await withExpectedErrors(() => {
    const files = readSnapshotFiles(context.disk, snapshotDirectory);
    context.io.stdout.write(print(files));
    if (files.some(({ content }) => typeof content === "string")) {
      throw new ExitError(ExitCode.error, null);
    }
  });
}

function printerOf(format: string): (files: readonly SnapshotFileContent[]) => string {
  switch (format) {
    case "simple":
      return (files) => files.map((file) => `${columns(file).join(", ")}\n`).join("");
    case "table":
      return (files) => tableText(HEADINGS, files.map(tableRow));
    case "json":
      return (files) => `${jsonList(files.map(jsonRow))}\n`;
    default:
      throw new ExitError(ExitCode.badFeature, "unsupported output format");
  }
}

function columns({ file, content }: SnapshotFileContent): string[] {
  if (typeof content === "string") return [file, `damaged: ${content}`];
  const { index, term, memberId, clusterId, configuration } = content;
  const { voters, learners } = configuration;
  const ids = [hexId(memberId), hexId(clusterId)];
  const members = [voters, learners].map((each) => each.map(hexId).join(" "));
  return [file, String(index), String(term), ...ids, ...members];
}

function tableRow(file: SnapshotFileContent): string[] {
  return HEADINGS.map((_heading, i) => columns(file)[i] ?? "");
}

function jsonRow({ file, content }: SnapshotFileContent): JsonText {
  if (typeof content === "string") {
    return jsonObject([
      ["file", jsonString(file)],
      ["damaged", jsonString(content)],
    ]);
  }
  const { index, term, memberId, clusterId, configuration } = content;
  return jsonObject([
    ["file", jsonString(file)],
    ["index", String(index)],
    ["term", String(term)],
    ["memberID", String(memberId)],
    ["clusterID", String(clusterId)],
    ["voters", jsonList(configuration.voters.map(String))],
    ["learners", jsonList(configuration.learners.map(String))],
  ]);
}
