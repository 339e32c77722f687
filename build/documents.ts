/** `npm run docs` writes the pages of the manual that are generated from the code. Tests check that they are up to date. */
import { divergenceDocuments } from "../test/conformance/differential/divergence-document.ts";
import { commandsDocument, commandsPath } from "./commands-document.ts";
import { configurationDocument, configurationPath } from "./configuration-document.ts";
import { metricsDocument, metricsPath } from "./metrics-document.ts";

await Bun.write(commandsPath, commandsDocument());
await Bun.write(configurationPath, configurationDocument());
for (const { path, text } of divergenceDocuments()) await Bun.write(path, text);
await Bun.write(metricsPath, metricsDocument());
