import type { AttemptCalls, JobEventOf, StageCalls } from './job-event.ts'
import type { CallsView, StageView } from './job-view.ts'

const COUNTS = ['finished', 'failed', 'retried'] as const

interface EndedAttempt {
  event: JobEventOf<'task-ended'>
  /** The number of leaders before the one that has reported it. */
  leader: number
}

/**
 * Sums the calls of a stage over all its leaders, for `JobViewer`. A leader's own count has those of its running attempts,
 * and of repeated ones. The ends of attempts tell what earlier leaders have counted, and what was repeated.
 */
export class CallSums {
  /** By partition, oldest first. */
  readonly #ended = new Map<number, EndedAttempt[]>()
  #reported: { calls: StageCalls; leader: number } | undefined
  #leader = 0
  #hasCalls = false
  #mayLackAttempts = false

  /** @param mayHaveRun The stage may have had attempts whose events died with the former leader. */
  changeLeader(mayHaveRun: boolean): void {
    this.#leader += 1
    this.#mayLackAttempts ||= mayHaveRun
  }

  report(calls: StageCalls): void {
    this.#hasCalls = true
    this.#reported = { calls, leader: this.#leader }
  }

  addAttempt(event: JobEventOf<'task-ended'>): void {
    this.#hasCalls ||= event.calls !== undefined
    // An executor repeats a report that the former leader has not acknowledged.
    const others = (this.#ended.get(event.partition) ?? []).filter(
      ({ event: { attempt, term, attemptTerm = term } }) =>
        attempt !== event.attempt || attemptTerm !== event.attemptTerm,
    )
    this.#ended.set(event.partition, [...others, { event, leader: this.#leader }])
  }

  /** @param running The partitions that have a running attempt. */
  view({ state, done }: StageView, running: ReadonlySet<number>): CallsView | undefined {
    if (!this.#hasCalls) return undefined
    const counted: EndedAttempt[] = []
    const repeated: EndedAttempt[] = []
    for (const [partition, attempts] of this.#ended) {
      const counting = running.has(partition) ? undefined : attempts.reduce(moreComplete)
      for (const attempt of attempts) (attempt === counting ? counted : repeated).push(attempt)
    }
    const made = this.#made([...counted, ...repeated])
    const again = sumOf(repeated)
    const { waiting = 0, running: inFlight = 0, perSecond = 0 } = this.#reported?.calls ?? {}
    const isLive = state === 'running' && this.#reported?.leader === this.#leader
    const known = counted.filter(
      ({ event, leader }) => event.figures && (event.calls ?? leader === this.#leader),
    )
    return {
      finished: made.finished - again.finished,
      failed: made.failed - again.failed,
      retried: made.retried - again.retried,
      waiting: isLive ? waiting : 0,
      running: isLive ? inFlight : 0,
      perSecond,
      repeated: again.finished + again.failed,
      isIncomplete:
        counted.some(isCutOff) ||
        (this.#leader > 0 && known.length < done) ||
        (state === 'stopped' && (this.#mayLackAttempts || inFlight + waiting > 0)),
      isRepeatedIncomplete: this.#mayLackAttempts || repeated.some(isCutOff),
    }
  }

  /** All calls, including the repeated ones. Attempts may have ended since the leader's last count. */
  #made(attempts: readonly EndedAttempt[]): AttemptCalls {
    const made = sumOf(attempts)
    if (this.#reported === undefined) return made
    const { calls, leader } = this.#reported
    const earlier = sumOf(attempts.filter(each => each.leader < leader))
    for (const name of COUNTS) made[name] = Math.max(made[name], earlier[name] + calls[name])
    return made
  }
}

/** Of two attempts of a task, the one that counts. */
function moreComplete(earlier: EndedAttempt, later: EndedAttempt): EndedAttempt {
  if (later.event.outcome === 'done') return later
  if (earlier.event.outcome === 'done') return earlier
  return (later.event.calls?.finished ?? 0) >= (earlier.event.calls?.finished ?? 0) ? later : earlier
}

/** Such an attempt has not reported its last calls. */
function isCutOff({ event: { outcome } }: EndedAttempt): boolean {
  return outcome === 'lost' || outcome === 'cancelled' || outcome === 'worker-died'
}

function sumOf(attempts: readonly EndedAttempt[]): AttemptCalls {
  const sum = { finished: 0, failed: 0, retried: 0 }
  for (const { event } of attempts) for (const name of COUNTS) sum[name] += event.calls?.[name] ?? 0
  return sum
}
