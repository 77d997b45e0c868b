import type { Attempt } from '../plan/attempt.ts'
import type { JobRunner, PartialResult, RunOptions } from '../plan/ports/job-runner.ts'
import type { Plan } from '../plan/plan.ts'
import { encodeUpdates } from '../shared/accumulator.ts'
import { WARNINGS_ID } from '../shared/task-warnings.ts'
import { subjectOf } from './job-subjects.ts'

/** The attempt that may replace a job. There is one only if the rows of a small query go straight to the requester. */
export function attemptFor({ nodes, action, resultFiles }: Plan, { query }: RunOptions): Attempt | undefined {
  const [only, other] = nodes
  if (only === undefined || other !== undefined || only.cached || resultFiles === 'streamed') return undefined
  return action.kind === 'collect' || action.kind === 'take'
    ? query?.attempts.get(only.fingerprint)
    : undefined
}

/** Yields the attempt's result, or else the results of the job. */
export async function* attemptOrJob(
  attempt: Attempt,
  plan: Plan,
  options: RunOptions & { signal: AbortSignal },
  runner: Pick<JobRunner, 'allowsAttempts' | 'recordAttempt'>,
  job: () => AsyncIterable<PartialResult>,
): AsyncGenerator<PartialResult, void> {
  const { signal } = options
  if ((await runner.allowsAttempts?.({ signal })) === false) return yield* job()
  // This also tells a stream what its batch has read.
  const listed = { ...options, subject: subjectOf(plan, undefined) }
  const startMs = performance.now()
  const elementsMax = plan.action.kind === 'take' ? plan.action.count : Infinity
  const result = await attempt({ elementsMax, timeoutMs: plan.taskTimeoutMs, signal }).catch(
    (error: unknown) => {
      const elapsedMs = performance.now() - startMs
      runner.recordAttempt?.(plan, listed, { elapsedMs, rows: 0, bytes: 0, readBytes: 0, error })
      throw error
    },
  )
  if (result === undefined) return yield* job()
  const { bytes, rows, readBytes, warnings } = result
  const elapsedMs = performance.now() - startMs
  runner.recordAttempt?.(plan, listed, { elapsedMs, rows, bytes: bytes.length, readBytes })
  yield {
    partition: 0,
    bytes,
    ...(warnings.length > 0 && { updates: encodeUpdates([[WARNINGS_ID, warnings]]) }),
  }
}
