import { invariant } from '../../base/errors.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import type { ShuffleReads } from './shuffle-record.ts'

export type TaskCommand = Extract<SchedulerEffect, { type: 'run-tasks' | 'cancel-tasks' | 'recall-tasks' }>

export type GateEvent = TaskCommand | { type: 'admitted' } | { type: 'executor-gone'; peer: string }

/** Answer `ask-log` with `admitted`, or end the run. */
export type GateEffect = TaskCommand | { type: 'ask-log'; reads: ShuffleReads }

/**
 * Stands between the scheduler and the executors for one run of a detached job. It holds tasks back until the Raft log
 * has the versions of the shuffles that they read, so that later leaders notice if one changes. Later commands queue
 * behind them, so that no cancellation overtakes its task. The executors' capacity bounds the queue.
 */
export class ShuffleGate {
  /** Stage → the versions that its tasks may read. */
  readonly #admitted = new Map<number, string>()
  #asked: { stage: number; versions: string } | undefined
  #held: TaskCommand[] = []

  step(event: GateEvent): GateEffect[] {
    if (event.type === 'executor-gone') this.#held = this.#held.filter(({ peer }) => peer !== event.peer)
    else if (event.type !== 'admitted') this.#held.push(event)
    else if (this.#asked !== undefined) {
      this.#admitted.set(this.#asked.stage, this.#asked.versions)
      this.#asked = undefined
    }
    return this.#asked === undefined ? this.#release() : []
  }

  #release(): GateEffect[] {
    for (const [at, command] of this.#held.entries()) {
      if (command.type !== 'run-tasks' || command.shuffles.length === 0) continue
      const { stage } = command
      const shuffles = command.shuffles.map(({ node, version }) => ({ node, version }))
      const versions = shuffles.map(({ version }) => version).join()
      if (this.#admitted.get(stage.id) === versions) continue
      this.#asked = { stage: stage.id, versions }
      const reads = { shuffles, writesParts: stage.sink.kind === 'result' }
      return [...this.#held.splice(0, at), { type: 'ask-log', reads }]
    }
    return this.#held.splice(0)
  }

  assertInvariants(): void {
    invariant(this.#held.length === 0 || this.#asked !== undefined, 'commands wait only for the log')
  }
}
