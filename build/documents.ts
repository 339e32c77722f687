/** `npm run docs` writes the pages of the manual that are generated from the code. Tests check that they are up to date. */
import {
  divergenceDocument,
  divergencePath,
} from "../test/conformance/differential/divergence-document.ts";
import { commandsDocument, commandsPath } from "./commands-document.ts";
import { configurationDocument, configurationPath } from "./configuration-document.ts";
import { metricsDocument, metricsPath } from "./metrics-document.ts";

await Bun.write(commandsPath, commandsDocument());
await Bun.write(configurationPath, configurationDocument());
await Bun.write(divergencePath, divergenceDocument());
await Bun.write(metricsPath, metricsDocument());
