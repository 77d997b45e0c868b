import { setTimeout as delay } from 'node:timers/promises'
import { ShoalError } from '../../base/errors.ts'
import { statusOf, type JobListing, type MeshOperations, type RunOutput } from '../../node/control.ts'
import { peerNames } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { EXIT_FAILED } from '../terminal/error-report.ts'
import { errorColors, note, print, printBytes } from '../terminal/terminal.ts'

export type ListedRun = JobListing & { submitted: NonNullable<JobListing['submitted']> }
type RunSource = Pick<MeshOperations, 'jobs' | 'runOutput' | 'status'>

/** After this long without output, the run's state is read for news. */
const IDLE_MS = 2_000

/** @throws JOB_UNKNOWN */
export function findRun(jobs: readonly JobListing[], runId: string): ListedRun {
  const run = jobs.find(({ jobId }) => jobId === runId)
  if (run?.submitted !== undefined) return { ...run, submitted: run.submitted }
  throw new ShoalError('JOB_UNKNOWN', { job: runId }, `the mesh does not remember a run ${runId}`)
}

/**
 * Copies a run's stdout and stderr until it ends, and notes its waits and restarts. With `--json` it prints each piece of
 * output as a JSON line, and then the run.
 * @returns the program's exit code; 1 if it has none, or was cancelled or lost
 */
export async function followRun(
  mesh: RunSource,
  runId: string,
  { json }: Pick<Settings, 'json'>,
  signal: AbortSignal,
): Promise<number> {
  const noted = new Set<string>()
  /** @param attempt Later attempts are left out, because their output is still to come. */
  const noteNews = async (attempt?: number): Promise<ListedRun> => {
    const run = findRun(await mesh.jobs({ signal }), runId)
    for (const line of newsOf(run, await peerNames(mesh, signal), attempt)) {
      if (!noted.has(line)) note(errorColors.dim(line))
      noted.add(line)
    }
    return run
  }
  // The reader of the output waits for an unavailable mesh, and throws if it stays so.
  const tryNews = (attempt?: number): Promise<unknown> => noteNews(attempt).catch(() => undefined)
  const output = mesh.runOutput(runId, { follow: true, signal })
  let attempt = 1
  for await (const piece of withIdleTicks(output)) {
    if (piece === 'idle') await tryNews()
    else {
      if (piece.attempt > attempt) await tryNews((attempt = piece.attempt))
      await printOutput(piece, json)
    }
  }
  let run = await noteNews()
  // After a failover, the attached peer may not have applied the end yet.
  while (run.status === 'running') run = await delay(IDLE_MS, undefined, { signal }).then(() => noteNews())
  if (json) print(JSON.stringify(run))
  if (run.status === 'done') return 0
  const ending = run.status === 'failed' ? 'failed' : 'was cancelled'
  note(`run ${runId} ${ending}${run.reason === undefined ? '' : `: ${run.reason}`}`)
  const end = run.submitted.attempts.at(-1)?.end
  return (run.status === 'failed' && end?.outcome === 'failed' && end.exitCode) || EXIT_FAILED
}

/** Writes a piece of a run's output to the stream that it came from, or as a JSON line. */
export async function printOutput(piece: RunOutput, json: boolean): Promise<void> {
  if (json) await printBytes(Buffer.from(`${JSON.stringify(piece)}\n`))
  else if (piece.stream === 'stdout') await printBytes(Buffer.from(piece.text))
  else process.stderr.write(piece.text)
}

/** The waits and restarts of a run, up to the start of attempt `upTo`. */
function newsOf(run: ListedRun, nameOf: (peer: string) => string, upTo = Infinity): string[] {
  const { attempts, earlierAttempts = 0 } = run.submitted
  const latest = earlierAttempts + attempts.length
  const isWaiting = statusOf(run) === 'waiting'
  const lines = attempts.slice(0, Math.max(0, upTo - earlierAttempts)).flatMap(({ peer, end }, at) => {
    const number = earlierAttempts + at + 1
    const attempt = `attempt ${number} of run ${run.jobId}`
    const start = number === 1 ? [] : [`${attempt} starts from the top, on ${nameOf(peer)}`]
    if (end === undefined || number === upTo || (number === latest && !isWaiting)) return start
    const ending = end.outcome === 'lost' ? 'was interrupted' : 'failed'
    return [...start, `${attempt} ${ending}${end.reason === undefined ? '' : `: ${end.reason}`}`]
  })
  if (isWaiting && upTo > latest) lines.push(`run ${run.jobId} waits to start attempt ${latest + 1}`)
  return lines
}

async function* withIdleTicks<T>(source: AsyncIterable<T>): AsyncGenerator<T | 'idle'> {
  const iterator = source[Symbol.asyncIterator]()
  for (let next = iterator.next(); ;) {
    const result = await Promise.race([next, delay(IDLE_MS, 'idle' as const, { ref: false })])
    if (result === 'idle') yield result
    else if (result.done === true) return
    else {
      yield result.value
      next = iterator.next()
    }
  }
}
