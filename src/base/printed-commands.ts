/** Finds the commands in a piece of advice. A command ends with its sentence, its clause or its parentheses. */
export const PRINTED_COMMAND =
  /(\bcairn (?:archive|bench|cert|config|ctl|server|util) .+?(?=[.,](?:\s|$)|[)`]|$))/;
