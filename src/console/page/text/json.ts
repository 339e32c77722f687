/** Checks and formats JSON as text, so that numbers, escapes and the order of names stay as they are. */

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s"{}[\],:]+/g;
/** Deeper levels are not indented further, because the text would grow quadratically. */
const DEPTH_MAX = 64;

/** Returns whether a text begins like a JSON object or array. */
export function looksLikeJson(text: string): boolean {
  return /^\s*[{[]/.test(text);
}

/** Returns the syntax error in a text, or null if it is valid JSON. */
export function jsonError(text: string): string | null {
  try {
    JSON.parse(text);
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Indents valid JSON by two spaces. */
export function formatJson(text: string): string {
  let formatted = "";
  let depth = 0;
  let previous = "";
  for (const [token] of text.matchAll(TOKEN)) {
    const isAfterOpening = previous === "{" || previous === "[";
    const isClosing = token === "}" || token === "]";
    if (isAfterOpening) depth++;
    if (isClosing) depth--;
    // An empty object or array stays on one line.
    if (previous === "," || isAfterOpening !== isClosing) {
      formatted += `\n${"  ".repeat(Math.min(depth, DEPTH_MAX))}`;
    }
    formatted += token === ":" ? ": " : token;
    previous = token;
  }
  return formatted + finalNewline(text);
}

/** Removes the white space between the tokens of valid JSON. */
export function minifyJson(text: string): string {
  return text.match(TOKEN)!.join("") + finalNewline(text);
}

function finalNewline(text: string): string {
  return text.endsWith("\n") ? "\n" : "";
}
