import { invariant, type WireError } from '../../../base/errors.ts'
import type { Resources } from '../../../base/resources.ts'
import type { TaskStory } from './task-story.ts'
import { attemptKey, type TaskId } from '../../plan/task.ts'

export interface Attempt {
  id: TaskId
  peer: string
  /** When the leader handed it out, or found it. */
  startedMs: number
}

/**
 * Where a task stands. `docs/states.md` draws how it goes from one to the next; the methods of `Task` are the arrows.
 *
 * A map task is never `sealed` or `accepted`: the output registry knows whether its output is there. Other jobs of the session
 * make the same output, and any of them may be the first to miss it.
 */
export type TaskState =
  /** No attempt is under way: the task waits for its turn, or its map output is there. */
  | { readonly is: 'idle' }
  /** One attempt is under way, or a second one beside a slow first; by `attemptKey`. */
  | { readonly is: 'running'; readonly attempts: Map<string, Attempt> }
  /** The result waits at this executor until the requester takes it. */
  | { readonly is: 'sealed'; readonly at: string }
  /** The requester has the result. This is the end. */
  | { readonly is: 'accepted' }

const IDLE: TaskState = { is: 'idle' }
const ACCEPTED: TaskState = { is: 'accepted' }
const NO_ATTEMPTS: ReadonlyMap<string, Attempt> = new Map()

/** A task of a job, with what the scheduler must remember of its attempts. */
export class Task {
  readonly stage: number
  readonly partition: number
  /** What each attempt needs of its peer. */
  readonly resources: Resources | undefined
  readonly #story: TaskStory
  #state: TaskState = IDLE
  /** Its output was there once. */
  wasDone = false
  /** Attempts that this leader started… */
  started = 0
  /** …and those of them that came back before they began. */
  returned = 0
  readonly errors: { peer: string; error: WireError }[] = []
  readonly workersKilled: string[] = []
  fetchFailures = 0
  /** Map tasks whose input has changed: attempts with lower numbers, and those of earlier leaders, read what was there before. */
  staleBelow: number | undefined

  constructor({
    stage,
    partition,
    story,
    resources,
  }: {
    stage: number
    partition: number
    story: TaskStory
    resources?: Resources | undefined
  }) {
    this.resources = resources
    this.stage = stage
    this.partition = partition
    this.#story = story
  }

  get state(): TaskState {
    return this.#state
  }

  /** Those under way. */
  get attempts(): ReadonlyMap<string, Attempt> {
    return this.#state.is === 'running' ? this.#state.attempts : NO_ATTEMPTS
  }

  get isRunning(): boolean {
    return this.#state.is === 'running'
  }

  /** Its result is sealed or accepted; of a map task the output registry knows. */
  get hasResult(): boolean {
    return this.#state.is === 'sealed' || this.#state.is === 'accepted'
  }

  /** An attempt of this leader began, perhaps to no end. */
  get hasBegun(): boolean {
    return this.started > this.returned || this.wasDone
  }

  /** idle, running → running. False when that attempt was under way before. */
  begin(attempt: Attempt): boolean {
    const key = attemptKey(attempt.id)
    this.check(!this.hasResult, `has its result, and attempt ${key} begins`)
    if (this.#state.is === 'running') {
      if (this.#state.attempts.has(key)) return false
      this.#state.attempts.set(key, attempt)
      this.#tell(`${key} began at ${attempt.peer}, beside another one`)
    } else this.#become({ is: 'running', attempts: new Map([[key, attempt]]) }, `${key} at ${attempt.peer}`)
    return true
  }

  /** running → running, idle: the attempt is over, however. The attempt, if it was under way. */
  end(key: string): Attempt | undefined {
    if (this.#state.is !== 'running') return undefined
    const { attempts } = this.#state
    const attempt = attempts.get(key)
    if (attempt === undefined) return undefined
    attempts.delete(key)
    if (attempts.size === 0) this.#become(IDLE, `${key} ended`)
    else this.#tell(`${key} ended, another one goes on`)
    return attempt
  }

  /** idle, running → sealed. A sealed result stays where it is: the first complete attempt counts. The attempts that are needless now. */
  seal(at: string): Attempt[] {
    this.check(!this.hasResult, `has its result, and another one is sealed at ${at}`)
    const needless = [...this.attempts.values()]
    this.#become({ is: 'sealed', at }, `at ${at}`)
    return needless
  }

  /** idle, running, sealed → accepted. The attempts that are needless now. */
  accept(): Attempt[] {
    this.check(this.#state.is !== 'accepted', 'is accepted twice')
    const needless = [...this.attempts.values()]
    this.#become(ACCEPTED, '')
    return needless
  }

  /** sealed → idle: the result cannot be had where it was sealed. */
  lose(): void {
    this.check(this.#state.is === 'sealed', 'loses a result that is sealed nowhere')
    this.wasDone = true
    this.#become(IDLE, 'the result was lost')
  }

  /** A broken claim is told with what became of the task before. */
  check(claim: boolean, breach: string): void {
    if (!claim)
      invariant(false, `task ${this.stage}.${this.partition} ${breach}. Its story: ${this.#story.of(this)}`)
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

  #become(state: TaskState, why: string): void {
    this.#tell(`${this.#state.is} → ${state.is}${why === '' ? '' : ` (${why})`}`)
    this.#state = state
  }

  #tell(what: string): void {
    this.#story.add({ stage: this.stage, partition: this.partition, what })
  }
}
