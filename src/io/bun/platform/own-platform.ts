import type { PlatformFiles } from "./platform-files.ts";
import { posixCalls } from "./posix-calls.ts";
import { MacosFiles, PosixFiles } from "./posix-files.ts";
import { WindowsFiles } from "./windows-files.ts";

/** The file operations of the operating system that this process runs on. */
export const platformFiles: PlatformFiles = filesOf(process.platform);

function filesOf(platform: NodeJS.Platform): PlatformFiles {
  if (platform === "win32") return new WindowsFiles();
  return platform === "darwin" ? new MacosFiles(posixCalls) : new PosixFiles(posixCalls);
}

/** Makes the data of an open file durable without blocking. */
export function syncFile(descriptor: number): Promise<void> {
  return new Promise((resolve, reject) => {
    platformFiles.sync(descriptor, (error) => (error ? reject(error) : resolve()));
  });
}
