/** Reads the flat XML documents of object stores, whose elements are never nested in themselves. */

const ENTITIES: Record<string, string> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** Returns the raw content of every element with this name. */
export function xmlElements(xml: string, name: string): string[] {
  return xml
    .split(`<${name}>`)
    .slice(1)
    .map((rest) => rest.slice(0, Math.max(0, rest.indexOf(`</${name}>`))));
}

/** Returns the text of the first element with this name, or "" if there is none. */
export function xmlText(xml: string, name: string): string {
  const [content = ""] = xmlElements(xml, name);
  return content.replace(/&(#x[\da-f]{1,5}|#\d{1,6}|[a-z]+);/gi, (entity, body: string) =>
    body.startsWith("#")
      ? String.fromCodePoint(Number(`0${body.slice(1)}`))
      : (ENTITIES[body] ?? entity),
  );
}
