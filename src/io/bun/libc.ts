/** Optional calls of the C library on Linux. Each caller has a fallback or reports the failure. */
import { dlopen, type Library, type Pointer } from "bun:ffi";

export interface Libc {
  /** Allocates [offset, offset + lengthBytes). Returns 0 or the number of the system's error. */
  fallocate(descriptor: number, offset: number, lengthBytes: number): number;
  /** Removes a file's clean pages from the kernel's cache. */
  dropCachedPages(descriptor: number): void;
  /** Exchanges two names in one step. Returns false if the system or the file system cannot. */
  exchange(one: string, other: string): boolean;
  /** Returns true only if the file is not open anywhere else, in this process or another. */
  isOnlyDescriptor(descriptor: number): boolean;
  /**
   * Sends one datagram to a unix socket. A path with a leading @ is a name without a file. Returns
   * false if it failed.
   */
  sendDatagram(socketPath: string, data: Uint8Array): boolean;
  /** Fills `info` with the beginning of a socket's `struct tcp_info`. Returns false if it cannot. */
  readTcpInfo(descriptor: number, info: Uint32Array): boolean;
  /** Makes a signal end the process even while JavaScript is blocked. The exit status is the signal's number. */
  exitOnSignal(signal: number): void;
}

const SYMBOLS = {
  posix_fallocate: { args: ["i32", "i64", "i64"], returns: "i32" },
  posix_fadvise: { args: ["i32", "i64", "i64", "i32"], returns: "i32" },
  fcntl: { args: ["i32", "i32", "i64"], returns: "i32" },
  socket: { args: ["i32", "i32", "i32"], returns: "i32" },
  sendto: { args: ["i32", "ptr", "u64", "i32", "ptr", "u32"], returns: "i64" },
  getsockopt: { args: ["i32", "i32", "i32", "ptr", "ptr"], returns: "i32" },
  close: { args: ["i32"], returns: "i32" },
  signal: { args: ["i32", "ptr"], returns: "ptr" },
  _exit: { args: ["i32"], returns: "void" },
  syscall: { args: ["i64", "i32", "ptr", "i32", "ptr", "u32"], returns: "i64" },
} as const;

const NAMES = ["libc.so.6", "libc.musl-x86_64.so.1", "libc.musl-aarch64.so.1"];

/** Numbers of the system call renameat2, for libraries without a function for it. */
const RENAMEAT2: Readonly<Record<string, number>> = { x64: 316, arm64: 276 };
const FROM_WORKING_DIRECTORY = -100;
const RENAME_EXCHANGE = 2;

const POSIX_FADV_DONTNEED = 4;

const F_SETSIG = 10;
const F_SETLEASE = 1024;
const F_WRLCK = 1;
const F_UNLCK = 2;
const SIGURG = 23;

const IPPROTO_TCP = 6;
const TCP_INFO = 11;

const UNIX_DOMAIN = 1;
const DATAGRAM_CLOSED_ON_EXEC = 2 | 0o2000000;
const WITHOUT_SIGNAL = 0x4000;
const PATH_BYTES_MAX = 108;

let loaded: Libc | null | undefined;

export function libc(): Libc | null {
  if (loaded === undefined) loaded = process.platform === "linux" ? load() : null;
  return loaded;
}

function load(): Libc | null {
  for (const name of NAMES) {
    try {
      const library: Library<typeof SYMBOLS> = dlopen(name, SYMBOLS);
      return {
        fallocate: (descriptor, offset, lengthBytes) =>
          library.symbols.posix_fallocate(descriptor, offset, lengthBytes),
        dropCachedPages: (descriptor) =>
          void library.symbols.posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED),
        exchange: (one, other) => exchange(library, one, other),
        isOnlyDescriptor: (descriptor) => isOnlyDescriptor(library, descriptor),
        sendDatagram: (socketPath, data) => sendDatagram(library, socketPath, data),
        readTcpInfo: (descriptor, info) => readTcpInfo(library, descriptor, info),
        exitOnSignal: (signal) => exitOnSignal(library, signal),
      };
    } catch {
      // This tries the next name. Without any of them, the system works without these calls.
    }
  }
  return null;
}

function readTcpInfo(
  { symbols }: Library<typeof SYMBOLS>,
  descriptor: number,
  info: Uint32Array,
): boolean {
  const length = Uint32Array.of(info.byteLength);
  return (
    symbols.getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, info, length) === 0 &&
    length[0] === info.byteLength
  );
}

function exitOnSignal({ symbols }: Library<typeof SYMBOLS>, signal: number): void {
  // Bun's types omit the address of a function.
  symbols.signal(signal, (symbols._exit as unknown as { ptr: Pointer }).ptr);
}

function exchange(library: Library<typeof SYMBOLS>, one: string, other: string): boolean {
  const number = RENAMEAT2[process.arch];
  if (number === undefined) return false;
  const [from, to] = [one, other].map((path) => new TextEncoder().encode(`${path}\0`));
  const here = FROM_WORKING_DIRECTORY;
  return Number(library.symbols.syscall(number, here, from!, here, to!, RENAME_EXCHANGE)) === 0;
}

/** The kernel grants a write lease only if the file has no other open descriptors (see fcntl(2)). */
function isOnlyDescriptor(library: Library<typeof SYMBOLS>, descriptor: number): boolean {
  const { fcntl } = library.symbols;
  // Opening a leased file signals the holder. The default, SIGIO, would end this process.
  if (fcntl(descriptor, F_SETSIG, SIGURG) !== 0) return false;
  if (fcntl(descriptor, F_SETLEASE, F_WRLCK) !== 0) return false;
  return fcntl(descriptor, F_SETLEASE, F_UNLCK) === 0;
}

function sendDatagram(library: Library<typeof SYMBOLS>, path: string, data: Uint8Array): boolean {
  const name = new TextEncoder().encode(path);
  if (name.length === 0 || name.length >= PATH_BYTES_MAX) return false;
  const { socket, sendto, close } = library.symbols;
  // This is a struct sockaddr_un: the family in the machine's byte order, then the path. A name
  // without a file has no zero at its end.
  const isAbstract = path.startsWith("@");
  const address = new Uint8Array(2 + name.length + (isAbstract ? 0 : 1));
  address[0] = UNIX_DOMAIN;
  address.set(name, 2);
  if (isAbstract) address[2] = 0;
  const descriptor = socket(UNIX_DOMAIN, DATAGRAM_CLOSED_ON_EXEC, 0);
  if (descriptor < 0) return false;
  const sent = sendto(descriptor, data, data.length, WITHOUT_SIGNAL, address, address.length);
  close(descriptor);
  return Number(sent) === data.length;
}
