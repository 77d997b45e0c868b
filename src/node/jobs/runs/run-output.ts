import { z } from 'zod'
import {
  collect,
  hasCode,
  ignoring,
  isPeerGone,
  ShoalError,
  sleep,
  type AbortOptions,
  type ErrorCode,
} from '../../../base/index.ts'
import type { FileClient } from '../../../dht/client.ts'
import { detachedDirectory } from '../../../rdd/watch.ts'
import { RUN_OUTPUT } from '../../run-config.ts'

/**
 * The output of a run is a directory of files, *segments*, named `<attempt>-<number>`. Each is a JSON array of
 * *pieces*, which are pairs of stream and text. `OutputWriter` rewrites the last segment as it grows.
 */

/** Text that a submitted program has printed. */
export interface RunOutput {
  /** The attempt that printed it, from 1. */
  attempt: number
  /** The stream. `omitted` marks a notice that replaces output beyond the limit. */
  stream: 'stdout' | 'stderr' | 'omitted'
  /** The printed text. */
  text: string
}

/** The options of `mesh.runOutput`. */
export interface RunOutputOptions extends AbortOptions {
  /** Continues until the run ends. @default false: only the output so far */
  follow?: boolean
}

const segment = z.array(z.tuple([z.enum(['stdout', 'stderr']), z.string()]))
export type Segment = z.infer<typeof segment>

/** JSON takes six bytes for a control character, and each piece some more. */
const SEGMENT_BYTES_MAX = 32 * RUN_OUTPUT.segmentChars
const OMITTED = '… output is omitted here, because only its beginning and its end are retained\n'

export function segmentPath(jobId: string, attempt: number, number: number): string {
  return `${detachedDirectory(jobId)}/${attempt}-${number}`
}

interface Source {
  files: Pick<FileClient, 'ls' | 'get'>
  hasEnded: () => Promise<boolean>
}

/** What a reader sees while other peers than its own are lost or restart. */
const TRANSIENT: readonly ErrorCode[] = [
  'TIMEOUT',
  'BUSY',
  'NO_QUORUM',
  'UNKNOWN_OUTCOME',
  'BLOCK_UNAVAILABLE',
]

/** Yields each piece of a run's output once, in order. With `follow`, it outlasts the loss of peers. */
export async function* readRunOutput(
  jobId: string,
  { files, hasEnded }: Source,
  { follow = false, signal }: RunOutputOptions,
): AsyncGenerator<RunOutput, void> {
  const at = { attempt: 0, number: 0, pieces: 0, sizeBytes: 0 }
  let failingSinceMs: number | undefined
  for (let isKnown = false; ; await sleep(RUN_OUTPUT.everyMs, { signal })) {
    try {
      // Asked first, because the last output is stored before the run ends.
      const isLast = (await hasEnded()) || !follow
      isKnown = true
      yield* newPieces()
      if (isLast) return
      failingSinceMs = undefined
    } catch (error) {
      // A restarted peer may not know the run yet.
      const isTransient =
        isPeerGone(error) ||
        TRANSIENT.some(code => hasCode(error, code)) ||
        (isKnown && hasCode(error, 'JOB_UNKNOWN'))
      failingSinceMs ??= performance.now()
      if (!follow || !isTransient || performance.now() - failingSinceMs > RUN_OUTPUT.outageMs) throw error
    }
  }

  async function* newPieces(): AsyncGenerator<RunOutput, void> {
    for (const { attempt, number, path, sizeBytes } of await segmentsOf(jobId, files, signal)) {
      const order = attempt - at.attempt || number - at.number
      if (order < 0 || (order === 0 && sizeBytes === at.sizeBytes)) continue
      const bytes = await collect(files.get(path, { signal }), SEGMENT_BYTES_MAX).catch(ignoring('NOT_FOUND'))
      if (bytes === undefined) continue
      if (number > (attempt === at.attempt ? at.number + 1 : 0))
        yield { attempt, stream: 'omitted', text: OMITTED }
      const pieces = parseSegment(path, bytes)
      for (const [stream, text] of pieces.slice(order === 0 ? at.pieces : 0)) yield { attempt, stream, text }
      Object.assign(at, { attempt, number, pieces: pieces.length, sizeBytes: bytes.length })
    }
  }
}

export async function segmentsOf(
  jobId: string,
  files: Pick<FileClient, 'ls'>,
  signal: AbortSignal | undefined,
): Promise<{ attempt: number; number: number; path: string; sizeBytes: number }[]> {
  const entries = (await files.ls(detachedDirectory(jobId), { signal }).catch(ignoring('NOT_FOUND'))) ?? []
  return entries
    .flatMap(({ name, path, sizeBytes }) => {
      const found = /^(\d+)-(\d+)$/.exec(name)
      return found === null ? [] : { attempt: Number(found[1]), number: Number(found[2]), path, sizeBytes }
    })
    .sort((a, b) => a.attempt - b.attempt || a.number - b.number)
}

function parseSegment(path: string, bytes: Uint8Array): Segment {
  try {
    return segment.parse(JSON.parse(Buffer.from(bytes).toString()))
  } catch {
    throw new ShoalError('BAD_CONTENT', { path, reason: 'it is not the output of a run' })
  }
}
