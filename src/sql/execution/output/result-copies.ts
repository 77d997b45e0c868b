import { closeSync, existsSync, ftruncateSync, openSync, readdirSync, readSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { invariant } from '../../../base/errors.ts'
import type { FilePiece } from '../../../rdd/plan/task.ts'
import type { Database } from '../../duckdb/database.ts'

/** Two ways to write a result without filling the disk: up to a limit, or at the pace of its requester. */

const SIZE_CHECK_MS = 20
/** Any query may take this much memory, so it is no sign of a large result. */
const HELD_BYTES_MIN = 64 * 2 ** 20
/** A piece must fit into the head of a message. */
const SENT_BYTES = 512 * 1024

/** Runs a COPY statement that writes to this path. @returns the number of rows */
export type Copy = (statement: string, path: string) => Promise<number>

export class OversizedFile extends Error {}

/**
 * The copy throws `OversizedFile` soon after its file exceeds the limit. With several threads, DuckDB holds back all rows
 * that stem from one row group, so its memory and spills count too. If a large join causes those, only time is lost.
 */
export function limitedCopy(database: Database, bytesMax: number): Copy {
  return async (statement, path) => {
    let hasExceeded = false
    // DuckDB removes the file of a failed statement.
    const isOversized = (): boolean => (hasExceeded ||= sizeOf(path) > bytesMax)
    const heldBytesMax = heldBytes(database) + Math.max(bytesMax, HELD_BYTES_MIN)
    const timer = setInterval(() => {
      hasExceeded ||= database.isParallel && heldBytes(database) > heldBytesMax
      if (isOversized()) database.interrupt()
    }, SIZE_CHECK_MS)
    try {
      const rows = await database.run(statement)
      if (!isOversized()) return rows
    } catch (error) {
      if (!isOversized()) throw error
    } finally {
      clearInterval(timer)
    }
    throw new OversizedFile()
  }
}

/** The copy sends what each step of DuckDB has written before it takes the next, and leaves an empty file. */
export function streamedCopy(database: Database, send: (piece: FilePiece) => Promise<void>): Copy {
  return async (statement, path) => {
    let at = 0
    let checksum = 0
    const drain = async (): Promise<void> => {
      const end = sizeOf(path)
      if (end === 0) return
      invariant(end > at, 'DuckDB writes a file from its start to its end')
      const descriptor = openSync(path, 'r+')
      try {
        while (at < end) {
          const bytes = new Uint8Array(Math.min(end - at, SENT_BYTES))
          invariant(readSync(descriptor, bytes, { position: at }) === bytes.length, 'a piece is read whole')
          const piece = { at, checksum, bytes }
          at += bytes.length
          checksum = crc32(bytes, checksum)
          await send(piece)
        }
        invariant(sizeOf(path) === end, 'DuckDB writes nothing between its steps')
        // DuckDB goes on at its own offset, so what has been sent becomes a hole, which takes no space.
        ftruncateSync(descriptor)
      } finally {
        closeSync(descriptor)
      }
    }
    const rows = await database.runInSteps(statement, drain)
    await drain()
    await send({ at, checksum, bytes: new Uint8Array() })
    return rows
  }
}

function heldBytes({ spillDirectory }: Database): number {
  const names = existsSync(spillDirectory) ? readdirSync(spillDirectory) : []
  return names.reduce((sum, name) => sum + sizeOf(join(spillDirectory, name)), process.memoryUsage.rss())
}

function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0
}
