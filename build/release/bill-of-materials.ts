/** Writes bills of materials in CycloneDX's JSON format. */
import type { BundledPackage } from "../bundled.ts";
import { RUNTIME_COMPONENTS } from "../runtime-components.ts";
import type { DebianPackage } from "./c-library.ts";

interface Component {
  readonly type: string;
  readonly "bom-ref": string;
  readonly name: string;
  readonly [field: string]: unknown;
}

function component(
  type: string,
  { name, version, license }: { name: string; version?: string; license: string },
  purl: string,
): Component {
  const choice = license.includes(" ") ? { expression: license } : { license: { id: license } };
  const licenses = license === "NOASSERTION" ? [] : [choice];
  return { type, "bom-ref": purl, name, version, licenses, purl };
}

function npmComponent(type: string, each: Omit<BundledPackage, "licenseText">): Component {
  return component(type, each, `pkg:npm/${each.name.replace("@", "%40")}@${each.version}`);
}

function debianComponent({ name, version, architecture, vendor }: DebianPackage): Component {
  const purl = `pkg:deb/${vendor}/${name}@${encodeURIComponent(version)}?arch=${architecture}`;
  return component("library", { name, version, license: "LGPL-2.1-or-later" }, purl);
}

/** Returns the bill of the executable, or that of an image if `cLibrary` names the package that it adds. */
export function billOfMaterials(
  version: string,
  packages: readonly BundledPackage[],
  cLibrary: DebianPackage | null = null,
): string {
  const bun = npmComponent("platform", { name: "bun", version: Bun.version, license: "MIT" });
  const linked = RUNTIME_COMPONENTS.map((each) => ({
    ...component("library", each, each.version ? `${each.purl}@${each.version}` : each.purl),
    externalReferences: [{ type: "website", url: each.source }],
  }));
  // npm may install one version of a package in several folders.
  const bundled = new Map(
    packages.map((each) => [`${each.name}@${each.version}`, npmComponent("library", each)]),
  );
  const direct = [bun, ...bundled.values(), ...(cLibrary ? [debianComponent(cLibrary)] : [])];
  const references = (all: readonly Component[]) => all.map((each) => each["bom-ref"]);
  const bill = {
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    version: 1,
    metadata: {
      component: {
        type: "application",
        "bom-ref": "cairn",
        name: "cairn",
        version,
        licenses: [{ license: { id: "Apache-2.0" } }],
      },
    },
    components: [...direct, ...linked],
    dependencies: [
      { ref: "cairn", dependsOn: references(direct) },
      { ref: bun["bom-ref"], dependsOn: references(linked) },
    ],
  };
  return `${JSON.stringify(bill, null, 2)}\n`;
}
