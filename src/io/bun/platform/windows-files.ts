/** Locks, syncs and renames on Windows. */
import { dlopen, type Library } from "bun:ffi";
import * as fs from "node:fs";
import { toNamespacedPath } from "node:path";
import { type PlatformFiles, systemError } from "./platform-files.ts";

const KERNEL_SYMBOLS = {
  CreateFileW: { args: ["ptr", "u32", "u32", "ptr", "u32", "u32", "ptr"], returns: "i64" },
  CloseHandle: { args: ["i64"], returns: "i32" },
  FlushFileBuffers: { args: ["i64"], returns: "i32" },
  LockFileEx: { args: ["i64", "u32", "u32", "u32", "u32", "ptr"], returns: "i32" },
  SetFileInformationByHandle: { args: ["i64", "i32", "ptr", "u32"], returns: "i32" },
  GetLastError: { args: [], returns: "u32" },
} as const;
/** Descriptors belong to the C runtime inside the executable, which exports this function of libuv. */
const RUNTIME_SYMBOLS = { uv_get_osfhandle: { args: ["i32"], returns: "i64" } } as const;

type WindowsCalls = Library<typeof KERNEL_SYMBOLS & typeof RUNTIME_SYMBOLS>["symbols"];

const INVALID_HANDLE_VALUE = -1n;
const FILE_ADD_FILE = 0x2;
const FILE_ADD_SUBDIRECTORY = 0x4;
const DELETE = 0x1_0000;
const FILE_SHARE_READ_WRITE_DELETE = 0x7;
const OPEN_EXISTING = 3;
/** Without this flag a directory cannot be opened. */
const FILE_FLAG_BACKUP_SEMANTICS = 0x0200_0000;
const LOCKFILE_FAIL_IMMEDIATELY = 0x1;
const LOCKFILE_EXCLUSIVE_LOCK = 0x2;
const FILE_RENAME_INFO_EX = 22;
const FILE_RENAME_FLAG_REPLACE_IF_EXISTS = 0x1;
const FILE_RENAME_FLAG_POSIX_SEMANTICS = 0x2;

const ERROR_INVALID_FUNCTION = 1;
const ERROR_LOCK_VIOLATION = 33;
const ERROR_NOT_SUPPORTED = 50;
const ERRORS: ReadonlyMap<number, readonly [code: string, text: string]> = new Map([
  [ERROR_INVALID_FUNCTION, ["ENOTSUP", "operation not supported"]],
  [2, ["ENOENT", "no such file or directory"]],
  [3, ["ENOENT", "no such file or directory"]],
  [5, ["EPERM", "access is denied"]],
  [6, ["EBADF", "bad file descriptor"]],
  [32, ["EBUSY", "another process is using the file"]],
  [ERROR_NOT_SUPPORTED, ["ENOTSUP", "operation not supported"]],
  [112, ["ENOSPC", "no space left on device"]],
]);

let loaded: WindowsCalls | undefined;

function windowsCalls(): WindowsCalls {
  try {
    loaded ??= {
      ...dlopen("kernel32.dll", KERNEL_SYMBOLS).symbols,
      ...dlopen(process.execPath, RUNTIME_SYMBOLS).symbols,
    };
    return loaded;
  } catch (cause) {
    throw systemError("ENOSYS", `the Windows API cannot be loaded (${(cause as Error).message})`);
  }
}

export class WindowsFiles implements PlatformFiles {
  /**
   * A lock on Windows keeps other handles from reading the locked bytes. So this locks only the byte
   * at the highest offset, which no file reaches. bbolt locks the same byte.
   */
  tryLock(descriptor: number): boolean {
    const { LockFileEx, GetLastError, uv_get_osfhandle } = windowsCalls();
    // This is an OVERLAPPED structure, whose third 64-bit word is the offset.
    const overlapped = new BigInt64Array([0n, 0n, -1n, 0n]);
    const flags = LOCKFILE_EXCLUSIVE_LOCK | LOCKFILE_FAIL_IMMEDIATELY;
    if (LockFileEx(uv_get_osfhandle(descriptor), flags, 0, 1, 0, overlapped) !== 0) return true;
    const number = GetLastError();
    if (number === ERROR_LOCK_VIOLATION) return false;
    throw windowsError(number);
  }

  /** The runtime calls FlushFileBuffers, which also empties the cache of the drive. */
  sync(descriptor: number, done: (error: Error | null) => void): void {
    fs.fdatasync(descriptor, done);
  }

  syncNow(descriptor: number): void {
    fs.fdatasyncSync(descriptor);
  }

  syncDirectory(path: string): void {
    const { FlushFileBuffers, GetLastError, CloseHandle } = windowsCalls();
    const handle = openDirectoryForFlush(path);
    const number = FlushFileBuffers(handle) !== 0 ? null : GetLastError();
    CloseHandle(handle);
    // Network shares cannot flush a directory. Their server decides when a name is durable.
    if (number === null || number === ERROR_INVALID_FUNCTION || number === ERROR_NOT_SUPPORTED)
      return;
    throw windowsError(number);
  }

  async syncDirectoryAsync(path: string): Promise<void> {
    this.syncDirectory(path);
  }

  /** The runtime's rename replaces neither an open file nor a directory. */
  rename(from: string, to: string): void {
    try {
      fs.renameSync(from, to);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EPERM") throw error;
      if (renameWithPosixSemantics(from, to)) return;
      if (!isEmptyDirectory(to) || !fs.statSync(from).isDirectory()) throw error;
      // This is not atomic, but a crash in between loses only an empty directory.
      fs.rmdirSync(to);
      fs.renameSync(from, to);
    }
  }
}

/** A flush needs one of two rights. In the root of a drive, most users have only the second one. */
function openDirectoryForFlush(path: string): bigint {
  try {
    return openHandle(path, FILE_ADD_FILE);
  } catch {
    return openHandle(path, FILE_ADD_SUBDIRECTORY);
  }
}

/** Returns whether it succeeded. It needs NTFS and Windows 10, version 1607 or later. */
function renameWithPosixSemantics(from: string, to: string): boolean {
  const { SetFileInformationByHandle, CloseHandle } = windowsCalls();
  const name = widePath(to);
  // This is a FILE_RENAME_INFO structure: the flags, a directory handle that stays null, the length
  // of the name in bytes without its terminator, and the name.
  const info = Buffer.alloc(24 + name.length);
  info.writeUInt32LE(FILE_RENAME_FLAG_REPLACE_IF_EXISTS | FILE_RENAME_FLAG_POSIX_SEMANTICS, 0);
  info.writeUInt32LE(name.length - 2, 16);
  name.copy(info, 20);
  const handle = openHandle(from, DELETE);
  const isRenamed =
    SetFileInformationByHandle(handle, FILE_RENAME_INFO_EX, info, info.length) !== 0;
  CloseHandle(handle);
  return isRenamed;
}

function isEmptyDirectory(path: string): boolean {
  const isDirectory = fs.statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false;
  return isDirectory && fs.readdirSync(path).length === 0;
}

function openHandle(path: string, access: number): bigint {
  const { CreateFileW, GetLastError } = windowsCalls();
  const share = FILE_SHARE_READ_WRITE_DELETE;
  const flags = FILE_FLAG_BACKUP_SEMANTICS;
  const handle = CreateFileW(widePath(path), access, share, null, OPEN_EXISTING, flags, null);
  if (handle === INVALID_HANDLE_VALUE) throw windowsError(GetLastError());
  return handle;
}

/** Encodes the absolute form of a path as null-terminated UTF-16. */
function widePath(path: string): Buffer {
  return Buffer.from(`${toNamespacedPath(path)}\0`, "utf16le");
}

function windowsError(number: number): NodeJS.ErrnoException {
  const [code, text] = ERRORS.get(number) ?? ["EIO", "input/output error"];
  return systemError(code, `${text} (Windows error ${number})`);
}
