import { constants } from 'node:fs'
import type { DiskStats } from '../../base/index.ts'

const { O_CREAT, O_DIRECTORY, O_DSYNC, O_EXCL, O_RDONLY, O_WRONLY } = constants

/** Flags for a new file with synchronous writes. Only on Linux is `O_DSYNC` as strong as `fdatasync`. */
export const WRITE_THROUGH = process.platform === 'linux' ? O_WRONLY | O_CREAT | O_EXCL | O_DSYNC : 'wx'
/** Flags for opening a just-modified directory in order to sync it. */
export const CHANGED_DIRECTORY = O_RDONLY | O_DIRECTORY

/** `r`: a file to read; `wx`: a new file, EEXIST when it is there; or one of the two above. */
export type OpenFlags = 'r' | 'wx' | number

/**
 * The subset of `node:fs/promises` that the block store uses, so that tests can inject faults. Errors are those of
 * Node: `error.code` is `ENOENT`, `ENOSPC`, `EDQUOT`, `EIO`, `EROFS` …
 */
export interface StoreFs {
  open(path: string, flags: OpenFlags): Promise<StoreFile>
  mkdir(path: string, options: { recursive: boolean }): Promise<unknown>
  /** Names, in any order. */
  readdir(path: string): Promise<string[]>
  readFile(path: string): Promise<Uint8Array>
  /** Replaces what is there. Durable once the directory was synced. */
  rename(from: string, to: string): Promise<void>
  rm(path: string, options: { recursive?: boolean; force: true }): Promise<void>
  unlink(path: string): Promise<void>
  stat(path: string): Promise<{ size: number; mtimeMs: number }>
  /** Seconds since 1970, as Node has it. The time is a hint (when a block was last verified): a crash may lose it. */
  utimes(path: string, atime: number, mtime: number): Promise<void>
  statfs(path: string): Promise<DiskStats>
}

export interface StoreFile extends AsyncDisposable {
  /** May read less than asked for; 0 at the end of the file. */
  read(bytes: Uint8Array, offset: number, length: number, position: number): Promise<{ bytesRead: number }>
  /** Appends. May write fewer bytes than given. */
  writev(chunks: Uint8Array[]): Promise<{ bytesWritten: number }>
  /** Makes the written data durable; a new file also needs its directory synced. */
  datasync(): Promise<void>
  /** For a directory: makes its renames durable. */
  sync(): Promise<void>
  close(): Promise<void>
}
