/** Quotes a text as one word for a shell, for commands that people copy. */
export function shellWord(text: string): string {
  // Quotes do not keep control characters from the terminal, and a word with a dash may be taken
  // for an option.
  if (/^-|\p{C}/u.test(text)) return "NAME";
  // A final period or comma would look like the end of the command within a sentence.
  return /^[\w/.,:=@%+-]*[\w/:=@%+-]$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
