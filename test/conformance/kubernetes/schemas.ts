import { existsSync } from "node:fs";
import { join } from "node:path";
import { repositoryDirectory } from "../../support/reference.ts";

/** A package whose models carry the schemas of Kubernetes' API; it is large, so nobody has to have it. */
const MODELS = "kubernetes-models";
const PROJECT = join(repositoryDirectory, ".reference/checkers/schemas");

export const hasSchemas = existsSync(join(PROJECT, "node_modules", MODELS));

/** Returns why a manifest does not fit the schema of its kind, or "" if it does. */
export async function schemaError(manifest) {
  const { apiVersion, kind } = manifest;
  const models = await import(Bun.resolveSync(`${MODELS}/${apiVersion}/${kind}`, PROJECT));
  try {
    new models[kind](manifest).validate();
    return "";
  } catch (error) {
    return `${kind}: ${error.message}`;
  }
}
