import { setImmediate } from 'node:timers/promises'
import { promisify } from 'node:util'
import { gunzip, gzip } from 'node:zlib'
import { z } from 'zod'
import { ShoalError } from '../../base/errors.ts'
import { writtenTable } from './written-table.ts'

/**
 * The stored form of a checkpoint: a directory of numbered records. Each is gzipped JSON Lines, with a header and then
 * the entries of files that changed after an earlier record. The highest record begins a chain that holds all of them.
 */

/** Inside the tables' directory, so that one backup of it has tables and checkpoints of the same moment. */
export const CHECKPOINTS = '/tables/.checkpoints'
/** The checkpoint of a `newRows` loop is named after its table, with this prefix. */
export const ROWS_PREFIX = 'newRows.'
/**
 * Version 2 adds entries for files that are not processed, and version 3 the sources `rows` and `ranges`. A record has
 * the lowest version that it needs, so that earlier releases read it.
 */
const FORMAT_VERSION = 3
/** Lines that are parsed between two turns of the event loop. Peers read records too, and must send heartbeats. */
const LINES_PER_TURN = 5_000

const count = z.int().nonnegative()

export const fileEntry = z.object({
  path: z.string(),
  sizeBytes: count,
  /** Changes whenever the file may have changed. A listing has it. */
  stamp: z.string(),
  /** Identifies the content, also after a restore has changed the stamp. */
  digest: z.string(),
  /** The batch that processed it. Release 0.5.0 did not record that. */
  batch: count.optional(),
  /**
   * Absent for a processed file. No table has a `bad` or `skipped` one, and some tables have a `partial` one.
   * `forgotten` deletes the entry that an earlier record has.
   */
  status: z.enum(['bad', 'skipped', 'partial', 'forgotten']).optional(),
  /** Its loop deletes it after its batch, and has not recorded the outcome yet. */
  awaitsDeletion: z.boolean().optional(),
  /** Why it was set aside. Up to 0.8.0, a processed file got one if a write of its batch failed without `cleanSource`. */
  reason: z.string().optional(),
})
export type FileEntry = z.infer<typeof fileEntry>

const tablePosition = z.object({
  /** The changes up to this version are processed. */
  version: count,
  /** Only while the table's initial content is processed: the number of its files that are done. */
  doneFiles: count.optional(),
  /** The hash of that version's commit, which differs in a table that was replaced. */
  digest: z.string().optional(),
})
export type TablePosition = z.infer<typeof tablePosition>

/** A bigint, which JSON lacks. */
const offset = z.string().regex(/^-?\d+$/)

const keyOffset = z.object({
  key: z.string(),
  /** The first offset that is not processed. */
  offset,
  /** The source lacks the key, and the program has accepted that. */
  isGone: z.boolean().optional(),
})
export type KeyOffset = z.infer<typeof keyOffset>

const step = z.object({
  /** False if it only updates the checkpoint, as for a restored file or an OPTIMIZE. */
  isBatch: z.boolean(),
  files: z.array(fileEntry).optional(),
  /** The number of a batch that is replayed from the archive. */
  archivedBatch: count.optional(),
  /** The position after the step. */
  position: tablePosition.optional(),
  ranges: z.array(z.object({ key: z.string(), start: offset, end: offset })).optional(),
  /** The positions of all keys after the step. */
  offsets: z.array(keyOffset).optional(),
  /** The files, versions, rows or offsets that the step covers, and those that were waiting behind it. */
  size: count,
  remaining: count,
})
export type Step = z.infer<typeof step>

const finishedBatch = z.object({
  number: count,
  /** Its files, versions, rows or offsets. */
  size: count,
  doneMs: z.number(),
  durationMs: count,
  /** What the writes with its `txn` have written or changed. The records of 0.6.0 lack it. */
  writtenRows: count.optional(),
  /** That of the program which ran it. */
  session: z.string(),
})

const head = z.object({
  /** Random, so that a new checkpoint under an old name has another `txnAppId`. */
  id: z.string(),
  /** The pattern of the files, the path of the table, or the program's name for a source of ranges. */
  source: z.object({ kind: z.enum(['files', 'table', 'rows', 'ranges']), name: z.string() }),
  /** A directory in the session of the latest holder, who holds the checkpoint while that exists. */
  lease: z.string().regex(/^\/\.sessions\/\w+\/[\w-]+$/),
  /** The number of the unfinished batch, or else of the next. */
  batch: count,
  unfinished: step.optional(),
  position: tablePosition.optional(),
  offsets: z.array(keyOffset).optional(),
  /** `remaining` of the last step that was done. */
  remaining: count,
  /** When the last batch was done. */
  doneMs: z.number().optional(),
  /** The latest batches, oldest first, for monitoring only. The records of 0.5.0 lack them. */
  recent: z.array(finishedBatch).optional(),
  tables: z.array(writtenTable),
  /** The tables outside the mesh that may have committed this batch. Earlier releases, which write none, drop it. */
  external: z.object({ batch: count, targets: z.array(z.string()) }).optional(),
})
export type CheckpointHead = z.infer<typeof head>

const header = z.object({
  version: z.literal([1, 2, FORMAT_VERSION]),
  /** The number of the previous record in the chain; 0 for none. */
  after: count,
  head,
})

const newerHeader = z.object({ version: z.int().gt(FORMAT_VERSION) })

export interface CheckpointRecord extends Pick<z.infer<typeof header>, 'after' | 'head'> {
  files: readonly FileEntry[]
}

/** Whether a table may have rows of this file. */
export function isLoaded({ status }: FileEntry): boolean {
  return status === undefined || status === 'partial'
}

/** The session of the latest holder. The ids of its jobs begin with it. */
export function sessionOf({ lease }: CheckpointHead): string {
  return lease.split('/')[2] ?? ''
}

/** The entry that deletes a file from a checkpoint. */
export function forgotten({ path }: FileEntry): FileEntry {
  return { path, sizeBytes: 0, stamp: '', digest: '', status: 'forgotten' }
}

export function recordName(sequence: number): string {
  return `${String(sequence).padStart(12, '0')}.jsonl.gz`
}

/** Undefined for other names. */
export function sequenceOf(name: string): number | undefined {
  return /^\d{12}\.jsonl\.gz$/.test(name) ? parseInt(name, 10) : undefined
}

export async function encodeRecord({ files, ...rest }: CheckpointRecord): Promise<Uint8Array> {
  const { kind } = rest.head.source
  const version = kind === 'rows' || kind === 'ranges' ? 3 : files.every(isLoaded) ? 1 : 2
  const lines = [{ version, ...rest }, ...files].map(each => `${JSON.stringify(each)}\n`)
  return await promisify(gzip)(Buffer.concat(lines.map(line => Buffer.from(line))), { level: 1 })
}

/** @throws CHECKPOINT_INVALID */
export async function decodeRecord(checkpoint: string, content: Uint8Array): Promise<CheckpointRecord> {
  try {
    const lines = jsonLinesOf(await promisify(gunzip)(content))
    const firstLine = lines.next().value
    if (newerHeader.safeParse(firstLine).success) {
      const message = `a newer release of Shoal has written the checkpoint ${checkpoint}: upgrade this program's Shoal`
      throw new ShoalError('CHECKPOINT_INVALID', { checkpoint }, message)
    }
    const first = header.parse(firstLine)
    const files: FileEntry[] = []
    for (const line of lines) {
      files.push(fileEntry.parse(line))
      if (files.length % LINES_PER_TURN === 0) await setImmediate()
    }
    return { after: first.after, head: first.head, files }
  } catch (error) {
    if (error instanceof ShoalError) throw error
    const reason = error instanceof z.ZodError ? z.prettifyError(error) : String(error)
    throw damaged(checkpoint, `a record cannot be read (${reason})`)
  }
}

function* jsonLinesOf(bytes: Buffer): Generator<unknown, undefined> {
  let start = 0
  while (start < bytes.length) {
    const end = bytes.indexOf('\n', start)
    if (end === -1) throw new Error('its last line is incomplete')
    yield JSON.parse(bytes.toString('utf8', start, end))
    start = end + 1
  }
}

/** The remedy of last resort. Without its checkpoint, a loop takes only what its source has now. */
export function startOver(checkpoint: string): string {
  return (
    'start over, if you still have all input: put back the files that were archived or deleted, ' +
    `empty all tables that the loop writes, and run \`shoal streams remove ${checkpoint}\``
  )
}

export function damaged(checkpoint: string, reason: string): ShoalError<'CHECKPOINT_INVALID'> {
  const remedy = checkpoint.startsWith(ROWS_PREFIX)
    ? `Run \`shoal streams remove ${checkpoint}\`: newRows() needs nothing of it`
    : `Restore it and its tables from one backup with \`shoal fs sync --delete\`. Or ${startOver(checkpoint)}`
  return new ShoalError(
    'CHECKPOINT_INVALID',
    { checkpoint },
    `the checkpoint ${checkpoint} is damaged: ${reason}. ${remedy}`,
  )
}
