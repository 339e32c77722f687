/** Reads passwords. A terminal does not show them while they are typed; its editing keys work. */
import { argumentOfBytes, type CommandIo, readerOf } from "../output/index.ts";
import { HiddenLine } from "./hidden-line.ts";

interface TerminalInput {
  setRawMode?(raw: boolean): unknown;
}

/** Asks for a password on a terminal without echo, or reads the next line of a pipe. */
export async function askPassword(io: CommandIo, prompt: string): Promise<string> {
  const { stdin, stdout } = io;
  const terminal = stdin as TerminalInput;
  if (!stdin.isTTY || terminal.setRawMode === undefined) {
    stdout.write(prompt);
    const password = await readPasswordLine(io);
    stdout.write("\n");
    return password;
  }
  terminal.setRawMode(true); // before the prompt, so that the first keys are hidden, too
  stdout.write(prompt);
  try {
    return await readHidden(io, () => {
      terminal.setRawMode?.(false);
      process.kill(0, "SIGTSTP"); // continues here after `fg`
      terminal.setRawMode?.(true);
      stdout.write(prompt);
    });
  } finally {
    terminal.setRawMode(false);
    stdout.write("\n");
  }
}

/** Reads a line without a prompt; "" at the end of the input. */
export async function readPasswordLine(io: CommandIo): Promise<string> {
  return (await readerOf(io.stdin).answer()).replace(/\r$/, "");
}

async function readHidden({ stdin }: CommandIo, suspend: () => void): Promise<string> {
  const reader = readerOf(stdin);
  const line = new HiddenLine(suspend);
  for (;;) {
    const keys = await reader.some();
    if (keys === null) break;
    const used = line.type(keys);
    if (used === null) continue;
    // Pasted text may hold the answers to the next questions.
    reader.giveBack(keys.subarray(used));
    break;
  }
  return argumentOfBytes(line.bytes());
}
