import { mkdir, readdir, readFile, rename } from 'node:fs/promises'
import path from 'node:path'
import { crc32 } from 'node:zlib'
import { z } from 'zod'
import { pack, syncDirectory, unpack } from '../../base/index.ts'
import { replaceFile } from './durable-file.ts'
import { nextLife } from '../raft/raft-types.ts'

const LIFE_FILE = 'life'
const CHECKSUM_BYTES = 4
const DAMAGES_MAX = 16
/** The files that belong to the lost log. `voters` stays, because the voter set is still valid. */
const LOG_FILE = /^(?:hard|mark|log-\d{16}|snap-\d{16})$/

const lifeRecord = z.object({
  number: z.int().min(1),
  forgot: z.boolean(),
  /** The latest logs found corrupt, oldest first. `folder` is the subdirectory that has their files. */
  damages: z.array(z.object({ atMs: z.number(), reason: z.string(), folder: z.string() })),
  /** The files of the last corrupt log are still being moved aside. */
  moving: z.boolean(),
})
export type LifeRecord = z.infer<typeof lifeRecord>
export type LogDamage = LifeRecord['damages'][number]

/** @returns undefined if the log was never lost. @throws if the file is unreadable */
export async function readLife(directory: string): Promise<LifeRecord | undefined> {
  const bytes = await readChecksummed(path.join(directory, LIFE_FILE))
  return bytes === undefined ? undefined : lifeRecord.parse(unpack(bytes))
}

export async function writeLife(directory: string, record: LifeRecord): Promise<void> {
  await replaceFile(path.join(directory, LIFE_FILE), withChecksum(pack(record)))
}

/**
 * Moves a corrupt log aside and starts a new `LogLife`, in which the peer may not vote. The new life is durable BEFORE
 * any file is moved, so that a crash in between cannot let the peer vote.
 */
export async function setAside(directory: string, reason: string, wallMs: number): Promise<LifeRecord> {
  const before = await readLife(directory).catch(() => undefined)
  const folder = `damaged-${new Date(wallMs).toISOString().replaceAll(':', '-')}`
  const damages = [...(before?.damages ?? []), { atMs: wallMs, reason, folder }].slice(-DAMAGES_MAX)
  const record = { ...nextLife(before?.number ?? 0, wallMs), damages, moving: true }
  await writeLife(directory, record)
  return await finishSettingAside(directory, record)
}

/** Starts a new `LogLife` for a log restored from a backup, keeping its entries. The peer must be stopped. */
export async function markRestored(directory: string, wallMs: number): Promise<void> {
  const before = await readLife(directory)
  await writeLife(directory, {
    damages: [],
    moving: false,
    ...before,
    ...nextLife(before?.number ?? 0, wallMs),
  })
}

/** Completes `setAside`, also after a crash interrupted it. */
export async function finishSettingAside(directory: string, record: LifeRecord): Promise<LifeRecord> {
  const folder = path.join(directory, record.damages.at(-1)!.folder)
  await mkdir(folder, { recursive: true, mode: 0o700 })
  for (const name of await readdir(directory)) {
    if (LOG_FILE.test(name)) await rename(path.join(directory, name), path.join(folder, name))
  }
  await syncDirectory(folder)
  await syncDirectory(directory)
  const done = { ...record, moving: false }
  await writeLife(directory, done)
  return done
}

/** Prefixes a file's content with its CRC-32. */
export function withChecksum(body: Uint8Array): Uint8Array[] {
  const sum = Buffer.alloc(CHECKSUM_BYTES)
  sum.writeUInt32LE(crc32(body))
  return [sum, body]
}

/** Reads a `withChecksum` file; undefined if it does not exist. @throws on a checksum mismatch */
export async function readChecksummed(file: string): Promise<Uint8Array | undefined> {
  let bytes: Buffer
  try {
    bytes = await readFile(file)
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined
    throw error
  }
  const body = bytes.subarray(CHECKSUM_BYTES)
  if (bytes.byteLength <= CHECKSUM_BYTES || bytes.readUInt32LE(0) !== crc32(body)) {
    throw new Error(`${file} does not match its checksum`)
  }
  return body
}
