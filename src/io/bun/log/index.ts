/**
 * Exports the log. It is apart from ../index.ts, because it loads pino, which only long-running
 * programs need.
 */
export { JOURNAL_SOCKET } from "./journal.ts";
export { createLogger, isLogFile, type LogOptions, type RootLogger } from "./pino-logger.ts";
export { type LogRotation, RotatingFile } from "./rotating-file.ts";
