import { CallSums } from './call-sums.ts'
import type { JobEvent, JobEventOf } from './job-event.ts'
import type { FinishedTask, JobView, PeerView, Span, StageView } from './job-view.ts'
import { sumsOf, TaskSums } from './stage-sums.ts'
import { isOrdinary } from './task-outcome.ts'

/** Called for each ended attempt, with its `task-ended` event if there is one. */
export type SpanListener = (span: Span, ended?: JobEventOf<'task-ended'>) => void

const SLOWEST_MAX = 10
const FAILURES_MAX = 20
const NOTES_MAX = 50
/** From this share of a core on, requests mostly queue for the main thread. */
const SATURATED_LOAD = 0.75

/**
 * Folds the ordered events of one job into a `JobView`, for `viewJob`, `shoal job` and the web UI. It tolerates missing
 * events, as after a failover. It also runs in the browser, so this file imports no schemas.
 */
export class JobViewer {
  readonly #view: JobView
  readonly #running = new Map<string, Span>()
  readonly #peers = new Map<string, PeerView>()
  /** By stage. */
  readonly #sums: { tasks: TaskSums; calls: CallSums }[] = []
  readonly #times = new Map<number, number[]>()
  readonly #doneTasks = new Set<string>()
  readonly #begunTasks = new Set<string>()
  /** For each running stage, when it started under the current leader. */
  readonly #since = new Map<number, number>()
  readonly #onSpan: SpanListener | undefined
  #last: JobEvent | undefined

  constructor(jobId: string, onSpan?: SpanListener) {
    this.#onSpan = onSpan
    this.#view = {
      jobId,
      name: '',
      action: '',
      requester: '',
      status: undefined,
      error: undefined,
      startedMs: undefined,
      endedMs: undefined,
      leaders: [],
      stages: [],
      peers: [],
      slowest: [],
      failures: [],
      failed: 0,
      running: [],
      spans: [],
      notes: [],
      outputLines: 0,
      outputSuppressed: 0,
      dropped: 0,
      gaps: [],
    }
  }

  add(event: JobEvent): void {
    if (event.type === 'progress' || event.type === 'submitted' || event.type === 'settled') return
    if (event.type === 'leader-changed' || event.type === 'reattached') return
    this.#findGap(event)
    this.#last = event
    switch (event.type) {
      case 'job-started':
        this.#onJobStarted(event)
        break
      case 'job-ended':
        this.#view.status = event.status
        this.#view.endedMs = event.timeMs
        this.#view.error = event.error
        this.#onJobEnded(event)
        break
      case 'stage-started': {
        const stage = this.#stage(event.stage)
        stage.state = 'running'
        stage.startedMs ??= event.timeMs
        this.#since.set(event.stage, event.timeMs)
        break
      }
      case 'stage-ended':
        this.#onStageEnded(event)
        break
      case 'stage-calls':
        this.#sumsOf(event.stage).calls.report(event.calls)
        break
      case 'task-started':
        this.#onTaskStarted(event)
        break
      case 'task-ended':
        this.#onTaskEnded(event)
        break
      case 'task-output':
        this.#view.outputLines += event.lines
        this.#view.outputSuppressed += event.suppressed
        break
      case 'events-dropped':
        this.#view.dropped += event.events
        break
      case 'executor-lost':
        this.#peer(event.peer).isGone = true
        this.#note(event)
        break
      case 'executor-joined':
        this.#peer(event.peer).isGone = false
        this.#note(event)
        break
      case 'fetch-failed':
      case 'result-lost':
      case 'speculated':
      case 'nondeterministic':
        this.#note(event)
        break
    }
  }

  view(): JobView {
    return {
      ...this.#view,
      stages: this.#view.stages.map(stage => this.#withMetrics(stage)),
      peers: [...this.#peers.values()].map(peer => ({ ...peer })),
      running: [...this.#running.values()],
    }
  }

  #findGap(event: JobEvent): void {
    const last = this.#last
    const before = last !== undefined && last.term === event.term ? last.seq : -1
    if (event.seq > before + 1) this.#view.gaps.push({ term: event.term, after: before, before: event.seq })
  }

  #onJobStarted(event: JobEventOf<'job-started'>): void {
    const view = this.#view
    const { name, action, requester, leader, term, timeMs } = event
    Object.assign(view, { name, action, requester, status: 'running', error: undefined, endedMs: undefined })
    if (event.query !== undefined) view.query = event.query
    view.startedMs ??= timeMs
    view.leaders.push({ peer: leader, term, sinceMs: timeMs })
    // Planning is deterministic, so the stages equal the previous leader's. Its attempts are adopted or rerun.
    for (const planned of event.stages) Object.assign(this.#stage(planned.id), planned)
    if (event.resumed || view.leaders.length > 1)
      for (const { id, state } of view.stages)
        this.#sumsOf(id).calls.changeLeader(state === 'running' || view.leaders.length === 1)
    // A leader reports only the time that a stage ran in its own term.
    for (const [id, sinceMs] of this.#since) this.#stage(id).durationMs += Math.max(0, timeMs - sinceMs)
    this.#since.clear()
    this.#onFound(event)
  }

  /** Ends the attempts that will get no `task-ended`, because they or their reports died with a leader. */
  #onFound({ found, former, term, timeMs }: JobEventOf<'job-started'>): void {
    if (found === undefined) return
    const finished = new Set<string>()
    for (const [stage, ranges] of found.done.entries()) {
      for (const [first, last] of ranges) {
        for (let partition = first; partition <= last; partition++) {
          finished.add(`${stage}.${partition}`)
          this.#countDone(stage, partition)
        }
      }
    }
    const adopted = new Map(found.running.map(attempt => [keyOf({ ...attempt, term }), attempt]))
    for (const [key, span] of this.#running) {
      if (adopted.delete(key)) continue
      const isDone = finished.has(`${span.stage}.${span.partition}`)
      this.#endUnreported(key, span, isDone ? 'done' : 'lost', former?.heardMs ?? timeMs)
    }
    // Their `task-started` events are on the former leader's disk, or were never written.
    for (const attempt of adopted.values())
      this.#onTaskStarted({ ...attempt, term, timeMs: former?.heardMs ?? timeMs, speculative: false })
  }

  #onJobEnded({ status, timeMs }: JobEventOf<'job-ended'>): void {
    for (const [key, span] of this.#running) {
      const wasNeeded = status === 'done' && !this.#doneTasks.has(`${span.stage}.${span.partition}`)
      this.#endUnreported(key, span, wasNeeded ? 'done' : 'cancelled', timeMs)
    }
    for (const stage of this.#view.stages) {
      if (status !== 'done' && stage.state === 'running') stage.state = 'stopped'
      if (status === 'done' && (stage.state === 'running' || stage.state === 'waiting')) stage.state = 'done'
    }
  }

  #endUnreported(key: string, span: Span, outcome: 'done' | 'lost' | 'cancelled', timeMs: number): void {
    this.#running.delete(key)
    this.#stage(span.stage).running -= 1
    const counts = this.#peer(span.peer)
    counts.running -= 1
    if (outcome !== 'cancelled') counts[outcome] += 1
    if (outcome === 'done') this.#countDone(span.stage, span.partition)
    this.#addSpan({ ...span, endedMs: Math.max(span.startedMs, timeMs), outcome })
  }

  #addSpan(span: Span, ended?: JobEventOf<'task-ended'>): void {
    this.#view.spans.push(span)
    this.#onSpan?.(span, ended)
  }

  #countDone(stage: number, partition: number): void {
    const task = `${stage}.${partition}`
    if (!this.#doneTasks.has(task)) this.#stage(stage).done += 1
    this.#doneTasks.add(task)
  }

  #onStageEnded(event: JobEventOf<'stage-ended'>): void {
    const { stage: id, outcome, durationMs, finished, totals, skew, calls, samples } = event
    const stage = this.#stage(id)
    // A new leader reports a stage that finished under its predecessor as skipped.
    if (outcome !== 'skipped' || stage.started + stage.done === 0) stage.state = outcome
    else stage.state = 'done'
    stage.durationMs += durationMs
    this.#since.delete(id)
    if (skew !== undefined) stage.skew = skew
    if (calls !== undefined) this.#sumsOf(id).calls.report(calls)
    // Of a stage that ran several times, the longest sampling says most.
    if (samples && samples.sampledMs > (stage.samples?.sampledMs ?? 0)) stage.samples = samples
    if (totals === undefined) return
    this.#sumsOf(id).tasks.addTotals(totals, finished)
    if (!this.#times.has(id)) this.#times.set(id, [totals.taskMsMedian, totals.taskMsMax])
  }

  #onTaskStarted(event: Omit<JobEventOf<'task-started'>, 'v' | 'type' | 'jobId' | 'seq'>): void {
    const { stage: id, partition, attempt, peer, speculative, timeMs: startedMs } = event
    const task = `${id}.${partition}`
    const stage = this.#stage(id)
    stage.started += 1
    stage.running += 1
    const isRetry = this.#begunTasks.has(task)
    if (isRetry) stage.retried += 1
    this.#begunTasks.add(task)
    const counts = this.#peer(peer)
    counts.started += 1
    counts.running += 1
    const span = { stage: id, partition, attempt, peer, speculative, isRetry, startedMs }
    this.#running.set(keyOf(event), { ...span, endedMs: undefined, outcome: undefined })
  }

  #onTaskEnded(event: JobEventOf<'task-ended'>): void {
    const { stage: id, partition, attempt, peer, outcome, figures, leaderMs } = event
    const stage = this.#stage(id)
    const counts = this.#peer(peer)
    const task = `${id}.${partition}`
    const span = this.#running.get(keyOf(event))
    if (span !== undefined) {
      this.#running.delete(keyOf(event))
      stage.running -= 1
      counts.running -= 1
      if (outcome === 'returned') {
        stage.started -= 1
        counts.started -= 1
        if (span.isRetry) stage.retried -= 1
        else this.#begunTasks.delete(task)
        return
      }
      this.#addSpan({ ...span, endedMs: event.timeMs, outcome }, event)
    }
    if (outcome !== 'returned') this.#sumsOf(id).calls.addAttempt(event)
    if (outcome === 'lost') counts.lost += 1
    if (!isOrdinary(outcome)) {
      if (outcome !== 'lost') counts.failed += 1
      stage.failed += 1
      this.#view.failed += 1
      this.#view.failures.push(event)
      if (this.#view.failures.length > FAILURES_MAX) this.#view.failures.shift()
    }
    if (figures === undefined) return
    this.#countDone(id, partition)
    counts.done += 1
    counts.taskMs += figures.durationMs
    // The wait lasts until the report, because the peer replicates a part file after its worker has written it.
    const spanMs = Math.max(figures.durationMs, event.timeMs - (figures.startedMs ?? event.timeMs))
    if ((figures.mainThreadLoad ?? 0) >= SATURATED_LOAD)
      counts.mainThreadWaitMs += Math.max(0, spanMs - figures.cpuMs)
    counts.inBytes += figures.inBytes + figures.shuffleReadBytes
    counts.inRecords += figures.inRecords
    counts.spilledBytes += figures.spilledBytes
    this.#sumsOf(id).tasks.addTask(partition, figures)
    const times = this.#times.get(id)
    if (times === undefined) this.#times.set(id, [figures.durationMs])
    else times.push(figures.durationMs)
    this.#addSlowest({ stage: id, partition, attempt, peer, leaderMs, figures })
  }

  #addSlowest(task: FinishedTask): void {
    const { slowest } = this.#view
    const at = slowest.findIndex(other => other.figures.durationMs < task.figures.durationMs)
    slowest.splice(at < 0 ? slowest.length : at, 0, task)
    slowest.length = Math.min(slowest.length, SLOWEST_MAX)
  }

  #withMetrics(stage: StageView): StageView {
    const { id, state, tasks } = stage
    const sums = this.#sumsOf(id)
    // Events of single tasks may be missing.
    const done = state === 'done' ? Math.max(stage.done, tasks) : stage.done
    const running = this.#running.values().flatMap(span => (span.stage === id ? [span.partition] : []))
    const calls = sums.calls.view({ ...stage, done }, new Set(running))
    const times = (this.#times.get(id) ?? []).toSorted((a, b) => a - b)
    return {
      ...stage,
      ...sums.tasks.view(),
      ...(calls && { calls }),
      done,
      taskMsMedian: times[times.length >> 1] ?? 0,
      taskMsMax: times.at(-1) ?? 0,
    }
  }

  #sumsOf(stage: number): { tasks: TaskSums; calls: CallSums } {
    return (this.#sums[stage] ??= { tasks: new TaskSums(), calls: new CallSums() })
  }

  #stage(id: number): StageView {
    // The `job-started` event may be missing.
    for (let next = this.#view.stages.length; next <= id; next++) this.#view.stages.push(emptyStage(next))
    return this.#view.stages[id]!
  }

  #peer(peer: string): PeerView {
    let counts = this.#peers.get(peer)
    if (counts === undefined) this.#peers.set(peer, (counts = emptyPeer(peer)))
    return counts
  }

  #note(event: JobEvent): void {
    this.#view.notes.push(event)
    if (this.#view.notes.length > NOTES_MAX) this.#view.notes.shift()
  }
}

/**
 * Summarizes the events of one job, which must be in order. It adds up the counts of all leaders, and
 * counts each task once. An attempt whose end
 * was lost in a failover counts as done if its task is done, and otherwise as lost.
 * @example
 * const { jobId } = await mesh.range(100).detached().count()
 * const events = await Array.fromAsync(mesh.jobEvents(jobId, { follow: true }))
 * viewJob(jobId, events).stages.map(stage => stage.done) // → [ 8 ]
 */
export function viewJob(jobId: string, events: Iterable<JobEvent>): JobView {
  const viewer = new JobViewer(jobId)
  for (const event of events) viewer.add(event)
  return viewer.view()
}

function keyOf(
  event: Pick<JobEventOf<'task-ended'>, 'stage' | 'partition' | 'attempt' | 'attemptTerm' | 'term'>,
): string {
  const { stage, partition, attempt, attemptTerm, term } = event
  return `${stage}.${partition}.${attemptTerm ?? term}.${attempt}`
}

function emptyStage(id: number): StageView {
  return {
    id,
    label: '',
    tasks: 0,
    parents: [],
    sink: 'shuffle',
    kept: 0,
    state: 'waiting',
    started: 0,
    running: 0,
    done: 0,
    retried: 0,
    failed: 0,
    sums: sumsOf([]),
    measured: 0,
    taskMsMedian: 0,
    taskMsMax: 0,
    startedMs: undefined,
    durationMs: 0,
    skew: [],
  }
}

function emptyPeer(peer: string): PeerView {
  return {
    peer,
    started: 0,
    running: 0,
    done: 0,
    failed: 0,
    lost: 0,
    taskMs: 0,
    mainThreadWaitMs: 0,
    inBytes: 0,
    inRecords: 0,
    spilledBytes: 0,
    isGone: false,
  }
}
