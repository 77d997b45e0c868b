import { exponentialBackoff } from '../../../base/time/backoff.ts'
import { type RunRecord } from '../../messages/run-messages.ts'
import { RUN_LIMITS } from '../../run-config.ts'

/** Facts derived from a run's record. An attempt is *open* from its assignment to a peer until its end is logged. */

type Attempt = RunRecord['attempts'][number]

/** The number of the latest attempt; 0 before the first. */
export function attemptNumber(run: Pick<RunRecord, 'attempts' | 'earlierAttempts'>): number {
  return (run.earlierAttempts ?? 0) + run.attempts.length
}

export function openAttempt({ attempts }: Pick<RunRecord, 'attempts'>): Attempt | undefined {
  const last = attempts.at(-1)
  return last?.end === undefined ? last : undefined
}

/** The interruptions or failures that count against the run's limit. */
export function countOutcomes({ attempts, counted }: RunRecord, outcome: 'lost' | 'failed'): number {
  return counted?.[outcome] ?? attempts.filter(({ end }) => end?.outcome === outcome).length
}

/** The earliest time of the next attempt; undefined unless the run waits. */
export function startsAtMs(run: RunRecord): number | undefined {
  if (run.status !== 'running' || openAttempt(run) !== undefined) return undefined
  const end = run.attempts.at(-1)?.end
  if (end?.outcome !== 'failed') return 0
  return (
    end.atMs + exponentialBackoff(RUN_LIMITS.retryMs, countOutcomes(run, 'failed') - 1, RUN_LIMITS.retryMaxMs)
  )
}

/** The number of open attempts, by peer. */
export function loadOf(runs: Iterable<RunRecord>): Map<string, number> {
  const load = new Map<string, number>()
  for (const run of runs) {
    const peer = openAttempt(run)?.peer
    if (peer !== undefined) load.set(peer, (load.get(peer) ?? 0) + 1)
  }
  return load
}

/** The schedule's run that is waiting or running, if it has one. */
export function openRunOf(name: string, runs: readonly RunRecord[]): RunRecord | undefined {
  return runs.find(run => run.isScheduled && run.name === name && run.status === 'running')
}
