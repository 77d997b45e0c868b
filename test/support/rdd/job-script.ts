import { jobEventSchema, type JobEvent } from '../../../src/rdd/events/job-event.ts'
import { sumsOf } from '../../../src/rdd/events/stage-sums.ts'

/** Builds the events of a fake job. Each is validated against the schema, and times are relative to `startMs`. */
export class JobScript {
  readonly #said: { term: number; timeMs: number }[] = []
  readonly #tasks: number[]
  readonly #startMs: number
  #term = 0

  /** @param tasks The number of tasks in each stage. Every stage depends on the previous one. */
  constructor(tasks: number[], startMs = 0) {
    this.#tasks = tasks
    this.#startMs = startMs
  }

  say(atMs: number, type: JobEvent['type'], fields: object): this {
    this.#said.push({ ...Object.assign({ type }, fields), term: this.#term, timeMs: this.#startMs + atMs })
    return this
  }

  leads(atMs: number, leader: string, more: object = {}): this {
    const stages = this.#tasks.map((tasks, id) => ({
      id,
      label: 'textFile → map',
      tasks,
      parents: id === 0 ? [] : [id - 1],
      sink: 'shuffle',
      kept: 0,
    }))
    const resumed = this.#term++ > 0
    return this.say(atMs, 'job-started', {
      name: 'made up',
      leader,
      requester: 'r',
      action: 'count',
      resumed,
      stages,
      ...more,
    })
  }

  gives(atMs: number, peer: string, stage: number, partition: number): this {
    return this.say(atMs, 'task-started', { stage, partition, attempt: 0, peer, speculative: false })
  }

  runs(fromMs: number, toMs: number, peer: string, stage: number, partition: number, worker = 0): this {
    const figures = {
      ...sumsOf([]),
      durationMs: toMs - fromMs,
      largestGroup: 0,
      startedMs: this.#startMs + fromMs,
      worker,
    }
    return this.gives(fromMs, peer, stage, partition).say(toMs, 'task-ended', {
      stage,
      partition,
      attempt: 0,
      peer,
      outcome: 'done',
      leaderMs: 0,
      figures,
    })
  }

  ends(atMs: number): this {
    return this.say(atMs, 'job-ended', { status: 'done', durationMs: atMs, started: 0, retried: 0 })
  }

  events(): JobEvent[] {
    return [...Map.groupBy(this.#said, ({ term }) => term).values()].flatMap(ofTerm =>
      ofTerm
        .toSorted((a, b) => a.timeMs - b.timeMs)
        .map((event, seq) => jobEventSchema.parse({ ...event, v: 1, jobId: 'made/1', seq })),
    )
  }
}
