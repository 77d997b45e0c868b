import { hash } from 'node:crypto'
import { LRUCache } from 'lru-cache'
import { withDeadline, withExactDeadline } from '../../../base/time/deadline.ts'
import type { Attempt, AttemptResult, AttemptTerms } from '../../../rdd/plan/attempt.ts'
import { OVERSIZED_FILE, type Fragment } from '../../../rdd/plan/fragment.ts'
import { TaskWarnings } from '../../../rdd/shared/task-warnings.ts'
import { RowEncoder } from '../../../rows/index.ts'
import type { FragmentHost } from '../../duckdb/fragment-host.ts'
import type { QuerySpec } from '../query-spec.ts'
import { chargedBytes, type StoredInput } from './fetch-price.ts'
import { ATTEMPT, FETCHES } from './limits.ts'

/** The attempt has reached a limit that the same query would reach again. */
class OverBudget extends Error {}

/** By `queryKey`. */
const overBudget = new LRUCache<string, true>({ max: 1_000, ttl: ATTEMPT.rememberedMs })
let running = 0

/** Runs the task of a small query in this process, with the code of a worker. */
export function attemptOf(fragment: Fragment, inputs: readonly StoredInput[], spec: QuerySpec): Attempt {
  return async terms => {
    const key = queryKey(fragment, inputs)
    if (running >= ATTEMPT.atOnce || overBudget.has(key)) return undefined
    running++
    try {
      const fetchBytesMax = await allowedBytes(inputs, spec, terms.signal)
      return fetchBytesMax === undefined ? undefined : await run(fragment, fetchBytesMax, spec, terms)
    } catch (error) {
      terms.signal.throwIfAborted()
      if (error instanceof OverBudget) overBudget.set(key, true)
      // The job has more time and memory, reads other replicas, and words the error if there still is one.
      return undefined
    } finally {
      running--
    }
  }
}

function queryKey({ sql, settings }: Fragment, inputs: readonly StoredInput[]): string {
  const paths = inputs.map(({ relation }) => relation.scan.table?.id ?? relation.scan.paths)
  return hash('sha256', JSON.stringify([sql, hash('sha256', settings.values), paths]))
}

/** How much the attempt may fetch. Undefined if fetching would take longer than a job. */
async function allowedBytes(
  inputs: readonly StoredInput[],
  { environment, workers }: QuerySpec,
  signal: AbortSignal,
): Promise<number | undefined> {
  const bytes = chargedBytes(inputs, ({ blockId }) => environment.queryFiles.holds(blockId))
  if (bytes <= FETCHES.remote.worthBytes) return FETCHES.remote.bytesMax
  const { isRemote } = await workers({ runsJobs: false, options: { signal } })
  return isRemote !== true && bytes <= FETCHES.local.worthBytes ? FETCHES.local.bytesMax : undefined
}

async function run(
  fragment: Fragment,
  fetchBytesMax: number,
  { environment: { files: resolver, queryFiles } }: QuerySpec,
  { elementsMax, timeoutMs = Infinity, signal: cancelled }: AttemptTerms,
): Promise<AttemptResult> {
  // Programs that run only large queries do not load it.
  const { runFragment } = await import('../../execution/run-fragment.ts')
  using timeout = withExactDeadline('a task', timeoutMs, cancelled)
  using deadline = withDeadline('a small query', ATTEMPT.elapsedMs, timeout)
  using signal = withinBudget(deadline)
  const warnings = new TaskWarnings()
  const encoder = new RowEncoder()
  let readBytes = 0
  let savedRows: number | undefined
  const warn = warnings.add.bind(warnings)
  const countRead = (bytes: number): void => void (readBytes += bytes)
  const host: FragmentHost = {
    ...queryFiles.host({
      resolver,
      memoryBytes: ATTEMPT.memoryBytes,
      fetchBytesMax,
      warn,
      countRead,
      signal,
    }),
    fileBytesMax: ATTEMPT.resultBytes,
    // A task asks for memory once it has run out, or before it fills its share.
    awaitMemory: () => Promise.reject(new OverBudget('memory')),
    countSaved: rows => void (savedRows = rows),
  }
  for await (const elements of runFragment(fragment, host, signal)) {
    if (elements[0] === OVERSIZED_FILE) throw new OverBudget('result')
    encoder.appendAll(elements.slice(0, elementsMax - encoder.rows))
    if (encoder.encodedBytes > ATTEMPT.resultBytes) throw new OverBudget('result')
    if (encoder.rows === elementsMax) break
  }
  return { rows: savedRows ?? encoder.rows, bytes: encoder.finish(), readBytes, warnings: warnings.take() }
}

/** Also aborts once the process has spent too much processor time, or has grown too much. */
function withinBudget(signal: AbortSignal): AbortSignal & Disposable {
  const stop = new AbortController()
  const before = process.cpuUsage()
  const residentBytesMax = process.memoryUsage.rss() + ATTEMPT.grownBytes
  const timer = setInterval(() => {
    const { user, system } = process.cpuUsage(before)
    if ((user + system) / 1_000 > ATTEMPT.processorMs) stop.abort(new OverBudget('time'))
    else if (process.memoryUsage.rss() > residentBytesMax) stop.abort(new OverBudget('memory'))
  }, ATTEMPT.checkMs)
  return Object.assign(AbortSignal.any([signal, stop.signal]), {
    [Symbol.dispose]: () => clearInterval(timer),
  })
}
