/** Calls the functions of the C library that locks, syncs and handed sockets need on Linux and macOS. */
import { dlopen, toArrayBuffer } from "bun:ffi";
import { constants } from "node:os";
import { systemError } from "./platform-files.ts";

/** Each call returns null if it succeeded, and otherwise an error whose code is the errno's name. */
export interface PosixCalls {
  flock(descriptor: number, operation: number): NodeJS.ErrnoException | null;
  /** Runs a command that takes no argument. */
  fcntl(descriptor: number, command: number): NodeJS.ErrnoException | null;
  /** Unlike the others, this returns the new descriptor, and throws its error. */
  dup(descriptor: number): number;
}

/** The name of glibc. musl resolves this name to itself, too. */
const LINUX_LIBRARY = "libc.so.6";
const MACOS_LIBRARY = "/usr/lib/libSystem.B.dylib";

const SYMBOLS = {
  flock: { args: ["i32", "i32"], returns: "i32" },
  // Apple's processors pass variadic arguments differently, so only the fixed ones are declared.
  fcntl: { args: ["i32", "i32"], returns: "i32" },
  dup: { args: ["i32"], returns: "i32" },
  strerror: { args: ["i32"], returns: "cstring" },
} as const;
const ERRNO_ADDRESS = { args: [], returns: "ptr" } as const;

let loaded: PosixCalls | undefined;

/** Loads the C library at the first call. Throws ENOSYS if that fails. */
export function posixCalls(): PosixCalls {
  const isMacos = process.platform === "darwin";
  const library = isMacos ? MACOS_LIBRARY : LINUX_LIBRARY;
  try {
    loaded ??= load(library, isMacos ? "__error" : "__errno_location");
    return loaded;
  } catch (cause) {
    throw systemError("ENOSYS", `the C library cannot be loaded (${(cause as Error).message})`);
  }
}

function load(library: string, errnoFunction: string): PosixCalls {
  const { flock, fcntl, dup, strerror } = dlopen(library, SYMBOLS).symbols;
  const errnoAddress = dlopen(library, { [errnoFunction]: ERRNO_ADDRESS }).symbols[errnoFunction]!;
  // This is a view of the thread's errno, so that reading it takes no call that could change it.
  const errno = new Int32Array(toArrayBuffer(errnoAddress()!, 0, Int32Array.BYTES_PER_ELEMENT));
  const errorOf = (result: number): NodeJS.ErrnoException | null => {
    if (result !== -1) return null;
    const number = errno[0]!;
    const name = Object.entries(constants.errno).find(([, value]) => value === number)?.[0];
    return systemError(name ?? "", String(strerror(number)).toLowerCase());
  };
  return {
    flock: (descriptor, operation) => errorOf(flock(descriptor, operation)),
    fcntl: (descriptor, command) => errorOf(fcntl(descriptor, command)),
    dup: (descriptor) => {
      const copy = dup(descriptor);
      if (copy === -1) throw errorOf(copy);
      return copy;
    },
  };
}
