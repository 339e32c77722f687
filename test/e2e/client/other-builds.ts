// Projects like that of `createProject`, whose package is built from other sources.
import {
  cpSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { CAIRN_VERSION } from "../../../src/base/version.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { extractRelease, releasedProgram, SOURCES } from "../../support/released-program.ts";

const newProject = () => realpathSync(mkdtempSync(`${tmpdir()}/cairn-project-`));

/** Returns null if this clone does not have the commit. */
export async function releasedProject(commit) {
  const program = releasedProgram(commit);
  if (program === null) return null;
  const project = newProject();
  extractRelease(commit, SOURCES, `${project}/sources`);
  return install(project, program);
}

/** Builds today's sources with another version. */
export async function renumberedProject(version) {
  const project = newProject();
  const sources = `${project}/sources`;
  for (const path of SOURCES)
    cpSync(`${repositoryDirectory}/${path}`, `${sources}/${path}`, { recursive: true });
  symlinkSync(`${repositoryDirectory}/node_modules`, `${sources}/node_modules`);
  for (const path of [`${sources}/package.json`, `${sources}/src/base/version.ts`])
    writeFileSync(path, readFileSync(path, "utf8").replace(`"${CAIRN_VERSION}"`, `"${version}"`));
  const compile = `(await import("./build/executable.ts")).compileExecutable(null)`;
  await Bun.$`${process.execPath} -e ${compile}`.cwd(sources).quiet();
  return install(project, `${sources}/dist/cairn`);
}

async function install(project, program) {
  const installed = `${project}/node_modules/cairn-kv`;
  const { writeLibrary } = await import(`${project}/sources/build/client/main.ts`);
  for (const name of ["main", "client"]) await writeLibrary(name, `${installed}/lib`);
  cpSync(`${project}/sources/package.json`, `${installed}/package.json`);
  symlinkSync(program, `${installed}/lib/cairn`);
  return project;
}
