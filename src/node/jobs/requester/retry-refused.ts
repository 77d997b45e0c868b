import { hasCode, sleep } from '../../../base/index.ts'
import {
  DUCKDB_PACKAGE,
  resultPartitions,
  type JobRunner,
  type PartialResult,
  type Plan,
  type RunOptions,
} from '../../../rdd/client.ts'

const TRIES_MAX = 3
/** An upgraded peer that has just started needs a moment to become an executor. */
const PAUSE_MS = 1_000

/**
 * Runs a job, and further ones for its remaining partitions if peers of 0.8.0 have refused its SQL. A leader of 0.8.0 gives up
 * once a task has as many refusals as there are executors. So it may never try an upgraded peer while another peer restarts.
 */
export async function* retryRefused(
  plan: Plan,
  options: RunOptions,
  run: JobRunner['run'],
): AsyncGenerator<PartialResult> {
  const received = new Set<number>()
  for (let tries = 1; ; tries++) {
    try {
      const job =
        received.size === 0
          ? run(plan, options)
          : run(
              { ...plan, only: resultPartitions(plan).filter(partition => !received.has(partition)) },
              { ...options, hasEarlierResults: true },
            )
      for await (const partial of job) {
        received.add(partial.partition)
        yield partial
      }
      return
    } catch (error) {
      if (tries === TRIES_MAX || !isRefusedByFormerPeer(error)) throw error
    }
    await sleep(PAUSE_MS, options)
  }
}

function isRefusedByFormerPeer(error: unknown): boolean {
  if (!hasCode(error, 'PACKAGE_MISSING')) return false
  return error.details.package === DUCKDB_PACKAGE && error.details.have?.startsWith('1.5.') === true
}
