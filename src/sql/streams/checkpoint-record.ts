import { setImmediate } from 'node:timers/promises'
import { promisify } from 'node:util'
import { gunzip, gzip } from 'node:zlib'
import { z } from 'zod'
import { ShoalError } from '../../base/errors.ts'
import { writtenTable } from './written-table.ts'

/**
 * The stored form of a checkpoint: a directory of numbered records. Each is gzipped JSON Lines, with a header and then
 * the files that were processed after an earlier record. The highest record begins a chain that holds all of them.
 */

/** Inside the tables' directory, so that one backup of it has tables and checkpoints of the same moment. */
export const CHECKPOINTS = '/tables/.checkpoints'
const FORMAT_VERSION = 1
/** Lines that are parsed between two turns of the event loop. Peers read records too, and must send heartbeats. */
const LINES_PER_TURN = 5_000

const count = z.int().nonnegative()

const processedFile = z.object({
  path: z.string(),
  sizeBytes: count,
  /** Changes whenever the file may have changed. A listing has it. */
  stamp: z.string(),
  /** Identifies the content, also after a restore has changed the stamp. */
  digest: z.string(),
})
export type ProcessedFile = z.infer<typeof processedFile>

const tablePosition = z.object({
  /** The changes up to this version are processed. */
  version: count,
  /** Only while the table's initial content is processed: the number of its files that are done. */
  doneFiles: count.optional(),
  /** The hash of that version's commit, which differs in a table that was replaced. */
  digest: z.string().optional(),
})
export type TablePosition = z.infer<typeof tablePosition>

const step = z.object({
  /** False if it only updates the checkpoint, as for a restored file or an OPTIMIZE. */
  isBatch: z.boolean(),
  files: z.array(processedFile).optional(),
  /** The position after the step. */
  position: tablePosition.optional(),
  /** The files or versions that the step covers, and those that were waiting behind it. */
  size: count,
  remaining: count,
})
export type Step = z.infer<typeof step>

const head = z.object({
  /** Random, so that a new checkpoint under an old name has another `txnAppId`. */
  id: z.string(),
  /** The pattern of the files, or the path of the table. */
  source: z.object({ kind: z.enum(['files', 'table']), name: z.string() }),
  /** A directory in the session of the latest holder, who holds the checkpoint while that exists. */
  lease: z.string().regex(/^\/\.sessions\/\w+\/[\w-]+$/),
  /** The number of the unfinished batch, or else of the next. */
  batch: count,
  unfinished: step.optional(),
  position: tablePosition.optional(),
  /** `remaining` of the last step that was done. */
  remaining: count,
  /** When the last batch was done. */
  doneMs: z.number().optional(),
  tables: z.array(writtenTable),
})
export type CheckpointHead = z.infer<typeof head>

const header = z.object({
  version: z.literal(FORMAT_VERSION, 'a newer release of Shoal has written it'),
  /** The number of the previous record in the chain; 0 for none. */
  after: count,
  head,
})

export interface CheckpointRecord extends Pick<z.infer<typeof header>, 'after' | 'head'> {
  files: readonly ProcessedFile[]
}

export function recordName(sequence: number): string {
  return `${String(sequence).padStart(12, '0')}.jsonl.gz`
}

/** Undefined for other names. */
export function sequenceOf(name: string): number | undefined {
  return /^\d{12}\.jsonl\.gz$/.test(name) ? parseInt(name, 10) : undefined
}

export async function encodeRecord({ files, ...rest }: CheckpointRecord): Promise<Uint8Array> {
  const lines = [{ version: FORMAT_VERSION, ...rest }, ...files].map(each => `${JSON.stringify(each)}\n`)
  return await promisify(gzip)(Buffer.concat(lines.map(line => Buffer.from(line))), { level: 1 })
}

/** @throws CHECKPOINT_INVALID */
export async function decodeRecord(checkpoint: string, content: Uint8Array): Promise<CheckpointRecord> {
  try {
    const bytes = await promisify(gunzip)(content)
    let at = 0
    const nextLine = (): unknown => {
      const start = at
      at = bytes.indexOf('\n', start) + 1
      return JSON.parse(bytes.toString('utf8', start, at))
    }
    const first = header.parse(nextLine())
    const files: ProcessedFile[] = []
    while (at < bytes.length)
      if (files.push(processedFile.parse(nextLine())) % LINES_PER_TURN === 0) await setImmediate()
    return { after: first.after, head: first.head, files }
  } catch (error) {
    const reason = error instanceof z.ZodError ? z.prettifyError(error) : String(error)
    throw damaged(checkpoint, `a record cannot be read (${reason})`)
  }
}

export function damaged(checkpoint: string, reason: string): ShoalError<'CHECKPOINT_INVALID'> {
  return new ShoalError(
    'CHECKPOINT_INVALID',
    { checkpoint },
    `the checkpoint ${checkpoint} is damaged: ${reason}. Restore it with \`shoal fs sync --delete\`, or empty all tables that the loop writes and run \`shoal streams remove ${checkpoint}\``,
  )
}
