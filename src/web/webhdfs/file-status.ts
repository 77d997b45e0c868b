import { hash } from 'node:crypto'
import { ShoalError, type FileId } from '../../base/index.ts'
import { FILE_DEFAULTS, type FileEntry } from '../../dht/index.ts'
import type { Call } from './call.ts'

/** Clients require a mode, an owner and a group even if none is stored. */
export const DEFAULT_MODE = { file: 0o644, directory: 0o755 } as const
export const DEFAULT_OWNER = 'shoal'

/** An entry as a WebHDFS FileStatus. @param pathSuffix its name in a directory listing */
export function fileStatus(entry: FileEntry, pathSuffix = ''): object {
  const isFile = entry.type === 'file'
  const modificationTime = Math.round(entry.modifiedMs)
  return {
    accessTime: isFile ? modificationTime : 0,
    blockSize: isFile ? blockBytesOf(entry) : 0,
    childrenNum: entry.children ?? 0,
    fileId: numericId(entry.fileId ?? entry.path),
    group: entry.group ?? DEFAULT_OWNER,
    length: isFile ? entry.sizeBytes : 0,
    modificationTime,
    owner: entry.owner ?? DEFAULT_OWNER,
    pathSuffix,
    permission: (entry.mode ?? DEFAULT_MODE[entry.type]).toString(8),
    replication: entry.replication ?? 0,
    storagePolicy: 0,
    type: isFile ? 'FILE' : 'DIRECTORY',
  }
}

export function blockBytesOf(file: FileEntry): number {
  return file.partitionBytes ?? FILE_DEFAULTS.partitionBytes
}

/** HDFS's file and block ids are numbers. 52 bits are exact in every JSON parser. */
export function numericId(id: string): number {
  return Number.parseInt(hash('sha256', id).slice(0, 13), 16)
}

/** The file that a call names. @throws NOT_FOUND, IS_A_DIRECTORY */
export async function fileOf({ fs, path, query, signal }: Call): Promise<FileEntry & { fileId: FileId }> {
  const entry = await fs.stat(path, { consistency: query.consistency, signal })
  if (entry.fileId === undefined) throw new ShoalError('IS_A_DIRECTORY', { path }, `${path} is a directory`)
  return { ...entry, fileId: entry.fileId }
}
