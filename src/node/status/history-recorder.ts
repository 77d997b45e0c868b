import { HISTORY } from '../config.ts'
import { peerHistory, type MeshEvent, type PeerSample } from '../messages/history-messages.ts'
import type { PeerStatus } from '../messages/log-messages.ts'
import { SAMPLING } from './config.ts'
import { processorMs } from './cpu-meter.ts'
import { MeshEventHistory } from './mesh-event-history.machine.ts'
import { replicaCounts, memberStatus, type StatusParts } from './peer-status.ts'

type RecorderParts = StatusParts & { runningTasks(): number }

/**
 * Records this peer's recent load and the mesh events that it observes, such as elections, and serves them to clients.
 * `PeerReporter` starts it. The history is bounded and only in memory, so a restart clears it.
 */
export class HistoryRecorder implements Disposable {
  readonly #parts: RecorderParts
  readonly #onSample: () => void
  readonly #events = new MeshEventHistory()
  readonly #samples: PeerSample[] = []
  readonly #startedMs = Date.now()
  #spent = { atMs: 0, processorMs: 0 }
  #usedBytes = 0
  #isMeasuring = false
  #isIdle = false
  /** Something has happened since the last tick. */
  #wasWoken = false
  /** The applied index at the last observation; undefined before the first. */
  #observedIndex: number | undefined
  #timer: NodeJS.Timeout | undefined
  #debounce: NodeJS.Timeout | undefined

  /** @param onSample Lets other meters share this timer. */
  constructor(parts: RecorderParts, onSample: () => void) {
    this.#onSample = onSample
    this.#parts = parts
  }

  start(): void {
    const { transport, meshLog, membership } = this.#parts
    transport.handle(peerHistory, ({ head: { lastMs = Infinity, withEvents } }) => {
      this.#wake()
      if (withEvents) this.#observe()
      const nowMs = Date.now()
      return {
        nowMs,
        samples: this.#samples.filter(({ timeMs }) => timeMs >= nowMs - lastMs),
        events: withEvents ? this.#events.since(nowMs - lastMs) : [],
      }
    })
    meshLog.onApplied(() => this.#wake())
    // An election can start and finish between two samples.
    meshLog.onLeader(() => this.#observeSoon())
    membership.onChange(() => this.#observeSoon())
    this.#cores()
    void this.#measureStore()
    this.#schedule()
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer)
    clearTimeout(this.#debounce)
    this.#isIdle = false
    this.#observedIndex = undefined
  }

  #schedule(): void {
    clearTimeout(this.#timer)
    const pauseMs = this.#isIdle ? SAMPLING.idleEveryMs : HISTORY.sampleEveryMs
    this.#timer = setTimeout(() => this.#tick(), pauseMs).unref()
  }

  #tick(): void {
    const { log, state } = this.#parts.meshLog
    const { cpuCores, runningTasks } = this.#sample()
    const hasChanged = log.status().appliedIndex !== this.#observedIndex
    if (hasChanged) this.#observe()
    this.#isIdle =
      !hasChanged &&
      !this.#wasWoken &&
      runningTasks === 0 &&
      cpuCores < SAMPLING.idleCores &&
      !state.jobs.list().some(({ status }) => status === 'running')
    this.#wasWoken = false
    this.#schedule()
  }

  #wake(): void {
    this.#wasWoken = true
    if (!this.#isIdle) return
    // Closes the idle period, so that the coming work is not averaged over it.
    if (this.#parts.clock.nowMs() - this.#spent.atMs >= HISTORY.sampleEveryMs) this.#sample()
    this.#isIdle = false
    this.#schedule()
  }

  /** Fills an idle period with its mean, because readers take a gap between samples for downtime. */
  #sample(): PeerSample {
    const idleMs = this.#isIdle
      ? Math.min(this.#parts.clock.nowMs() - this.#spent.atMs, SAMPLING.idleEveryMs)
      : 0
    const sample = {
      timeMs: Date.now(),
      cpuCores: this.#cores(),
      runningTasks: this.#parts.runningTasks(),
      rssBytes: process.memoryUsage.rss() + this.#parts.workerUsage().residentBytes,
      usedBytes: this.#usedBytes,
    }
    for (let back = Math.round(idleMs / HISTORY.sampleEveryMs) - 1; back > 0; back--)
      this.#samples.push({ ...sample, timeMs: sample.timeMs - back * HISTORY.sampleEveryMs, runningTasks: 0 })
    this.#samples.push(sample)
    this.#samples.splice(0, this.#samples.length - HISTORY.samplesMax)
    this.#onSample()
    void this.#measureStore()
    return sample
  }

  /** CPU usage since the last call, rounded to hundredths of a core. */
  #cores(): number {
    const before = this.#spent
    this.#spent = {
      atMs: this.#parts.clock.nowMs(),
      processorMs: processorMs() + this.#parts.workerUsage().processorMs,
    }
    const cores = (this.#spent.processorMs - before.processorMs) / Math.max(1, this.#spent.atMs - before.atMs)
    return Math.max(0, Math.round(cores * 100) / 100)
  }

  /** Measures for the next sample, so that a hung disk neither blocks sampling nor accumulates requests. */
  async #measureStore(): Promise<void> {
    if (this.#isMeasuring) return
    this.#isMeasuring = true
    this.#usedBytes = (await this.#parts.files.store.usage().catch(() => undefined))?.usedBytes ?? 0
    this.#isMeasuring = false
  }

  #observeSoon(): void {
    this.#wake()
    // A peer that has just started is still catching up, and its changes are not mesh events.
    if (this.#observedIndex === undefined) return
    this.#debounce ??= setTimeout(() => {
      this.#debounce = undefined
      this.#observe()
    }, HISTORY.debounceMs).unref()
  }

  #observe(): void {
    const { log, state } = this.#parts.meshLog
    // A joining peer would record all members as new.
    if (state.members.member(this.#parts.transport.self) === undefined) return
    const status = log.status()
    const { leader, term, voters } = status
    const { short, ...copies } = replicaCounts(this.#parts.files)
    const timeMs = Date.now()
    this.#observedIndex = status.appliedIndex
    this.#events.record([
      ...state.members.members().map((member): MeshEvent => {
        const { peerId, name, temporary, sinceMs } = member
        const presence = presenceOf(memberStatus(member, this.#parts, status))
        // A peer that has restarted learns of these only as it applies the log again.
        const isEarlier = member.state !== 'up' && presence !== 'up' && sinceMs < this.#startedMs
        return {
          timeMs,
          type: 'peer',
          peerId,
          name,
          state: presence,
          ...(temporary === true && { temporary }),
          ...(isEarlier && { happenedMs: sinceMs }),
        }
      }),
      { timeMs, type: 'voters', voters: voters.toSorted() },
      { timeMs, type: 'leader', ...(leader !== undefined && { leader }), term },
      { timeMs, type: 'copies', ...copies, isShort: short > 0, isMoving: state.slots.moving().length > 0 },
    ])
  }
}

/** Combines the states from log and gossip. Gossip takes precedence, as the log cannot advance without a leader. */
function presenceOf({
  state,
  liveness,
  temporary,
}: PeerStatus['members'][number]): Extract<MeshEvent, { type: 'peer' }>['state'] {
  if (state === 'left' || liveness === 'left') return 'left'
  if (liveness === 'alive') return 'up'
  const isGone = liveness === 'dead' || state === 'down'
  if (temporary === true && (liveness === 'stopped' || isGone)) return 'left'
  if (liveness === 'stopped') return 'stopped'
  return isGone ? 'gone' : 'silent'
}
