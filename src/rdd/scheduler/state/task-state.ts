import { invariant, type WireError } from '../../../base/errors.ts'
import type { Resources } from '../../../base/resources.ts'
import { SCHEDULER } from '../../config.ts'
import type { TaskHistory } from './task-history.ts'
import { attemptKey, type TaskId } from '../../plan/task.ts'

export interface Attempt {
  id: TaskId
  peer: string
  /** When the leader launched or adopted it. */
  startedMs: number
}

/**
 * The states of a task. `docs/internals/protocols.md` has the diagram; the methods of `Task` are its transitions.
 *
 * A map task is never `sealed` or `accepted`. `MapOutputTracker` records its output, because other jobs of the session
 * may produce the same output or discover its loss.
 */
export type TaskState =
  /** No attempt is running: the task is pending, or its map output exists. */
  | { readonly is: 'idle' }
  /** Keyed by `attemptKey`. There are two attempts during speculation. */
  | { readonly is: 'running'; readonly attempts: Map<string, Attempt> }
  /** The result waits at this executor until the requester takes it. */
  | { readonly is: 'sealed'; readonly at: string }
  /** The requester has the result. This state is final. */
  | { readonly is: 'accepted' }

const IDLE: TaskState = { is: 'idle' }
const ACCEPTED: TaskState = { is: 'accepted' }
const NO_ATTEMPTS: ReadonlyMap<string, Attempt> = new Map()

/** One task of a stage: its state, attempts and failures. `JobState` calls the transitions, and illegal ones throw. */
export class Task {
  readonly stage: number
  readonly partition: number
  /** What each attempt needs of its peer. */
  readonly resources: Resources | undefined
  readonly #history: TaskHistory
  #state: TaskState = IDLE
  /** Its output has existed at some time. */
  wasDone = false
  /** Attempts that this leader launched. */
  started = 0
  /** Attempts that were recalled before they started. At most `started`. */
  returned = 0
  errors: { peer: string; error: WireError }[] = []
  workersKilled: string[] = []
  /** Executors whose disk had no room for it. */
  readonly fullDisks: string[] = []
  /** Executors whose DuckDB cannot run it. */
  readonly refusedBy = new Set<string>()
  /** Failures that are not its own fault. `source` held a map output that it could not fetch. */
  fetchFailures: { source: string | undefined; weight: number }[] = []
  /** Temporary peers that were lost while it ran on them. */
  temporaryLosses = 0
  /** Permanent peers that were lost while it ran on them, since it needs one. */
  readonly permanentLosses: string[] = []
  /** Set when a map task's input changes. Attempts with lower numbers or from earlier terms read the old input. */
  staleBelow: number | undefined

  constructor({
    stage,
    partition,
    history,
    resources,
  }: {
    stage: number
    partition: number
    history: TaskHistory
    resources?: Resources | undefined
  }) {
    this.resources = resources
    this.stage = stage
    this.partition = partition
    this.#history = history
  }

  get state(): TaskState {
    return this.#state
  }

  get attempts(): ReadonlyMap<string, Attempt> {
    return this.#state.is === 'running' ? this.#state.attempts : NO_ATTEMPTS
  }

  get isRunning(): boolean {
    return this.#state.is === 'running'
  }

  /** Always false for a map task. */
  get hasResult(): boolean {
    return this.#state.is === 'sealed' || this.#state.is === 'accepted'
  }

  /** Whether another attempt would count as a retry. */
  get hasBegun(): boolean {
    return this.started > this.returned || this.wasDone
  }

  get hasFailed(): boolean {
    return this.errors.length + this.workersKilled.length + this.fullDisks.length + this.refusedBy.size > 0
  }

  /** The executors on which it has failed, in a new array. */
  get failedOn(): string[] {
    return [
      ...this.errors.map(({ peer }) => peer),
      ...this.workersKilled,
      ...this.fullDisks,
      ...this.refusedBy,
    ]
  }

  /** It outlasts temporary peers, or it kills them. Only a permanent peer can tell. */
  get needsPermanentPeer(): boolean {
    return this.temporaryLosses >= SCHEDULER.temporaryLossesMax
  }

  /** Forgets the failures that the loss of this executor explains. The end of a machine may kill its workers first. */
  forgive({ peer, isTemporary }: { peer: string; isTemporary: boolean }): void {
    this.fetchFailures = this.fetchFailures.filter(({ source }) => source !== peer)
    if (!isTemporary) return
    this.errors = this.errors.filter(each => each.peer !== peer)
    this.workersKilled = this.workersKilled.filter(each => each !== peer)
  }

  /** idle, running → running. Returns false if the attempt is already running. */
  begin(attempt: Attempt): boolean {
    const key = attemptKey(attempt.id)
    this.check(!this.hasResult, `has its result, and attempt ${key} begins`)
    if (this.#state.is === 'running') {
      if (this.#state.attempts.has(key)) return false
      this.#state.attempts.set(key, attempt)
      this.#record(`${key} began at ${attempt.peer}, beside another one`)
    } else
      this.#transition({ is: 'running', attempts: new Map([[key, attempt]]) }, `${key} at ${attempt.peer}`)
    return true
  }

  /** running → running, idle. Returns the attempt if it was running. */
  end(key: string): Attempt | undefined {
    if (this.#state.is !== 'running') return undefined
    const { attempts } = this.#state
    const attempt = attempts.get(key)
    if (attempt === undefined) return undefined
    attempts.delete(key)
    if (attempts.size === 0) this.#transition(IDLE, `${key} ended`)
    else this.#record(`${key} ended, another one goes on`)
    return attempt
  }

  /** idle, running → sealed. Returns the attempts that are now redundant. */
  seal(at: string): Attempt[] {
    this.check(!this.hasResult, `has its result, and another one is sealed at ${at}`)
    const redundant = [...this.attempts.values()]
    this.#transition({ is: 'sealed', at }, `at ${at}`)
    return redundant
  }

  /** idle, running, sealed → accepted. Returns the attempts that are now redundant. */
  accept(): Attempt[] {
    this.check(this.#state.is !== 'accepted', 'is accepted twice')
    const redundant = [...this.attempts.values()]
    this.#transition(ACCEPTED, '')
    return redundant
  }

  /** sealed → idle: the result cannot be fetched. */
  lose(): void {
    this.check(this.#state.is === 'sealed', 'loses a result that is sealed nowhere')
    this.wasDone = true
    this.#transition(IDLE, 'the result was lost')
  }

  /** Asserts an invariant. The error includes the task's recent transitions. */
  check(condition: boolean, violation: string): void {
    if (!condition)
      invariant(
        false,
        `task ${this.stage}.${this.partition} ${violation}. Its history: ${this.#history.of(this)}`,
      )
  }

  assertInvariants(): void {
    const { is } = this.#state
    this.check(is !== 'running' || this.attempts.size > 0, 'runs without an attempt')
    for (const [key, { id }] of this.attempts) {
      const isOwn = id.stage === this.stage && id.partition === this.partition && attemptKey(id) === key
      this.check(isOwn, `has attempt ${attemptKey(id)} under ${key}`)
    }
    this.check(this.returned <= this.started, `had ${this.returned} of ${this.started} attempts back`)
  }

  #transition(state: TaskState, why: string): void {
    this.#record(`${this.#state.is} → ${state.is}${why === '' ? '' : ` (${why})`}`)
    this.#state = state
  }

  #record(what: string): void {
    this.#history.add({ stage: this.stage, partition: this.partition, what })
  }
}
