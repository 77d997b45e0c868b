import { HISTORY } from '../config.ts'
import { peerHistory, type MeshEvent, type PeerSample } from '../messages/history-messages.ts'
import type { PeerStatus } from '../messages/log-messages.ts'
import { processorMs } from './cpu-meter.ts'
import { MeshEventHistory } from './mesh-event-history.machine.ts'
import { replicaCounts, memberStatus, type StatusParts } from './peer-status.ts'

type RecorderParts = StatusParts & { runningTasks(): number }

/** Records this peer's recent samples and the mesh events that it observes, in memory only. */
export class HistoryRecorder implements Disposable {
  readonly #parts: RecorderParts
  readonly #events = new MeshEventHistory()
  readonly #samples: PeerSample[] = []
  #spent = { atMs: 0, processorMs: 0 }
  #usedBytes = 0
  #isMeasuring = false
  /** The applied index at the last observation; undefined before the first. */
  #observedIndex: number | undefined
  #timer: NodeJS.Timeout | undefined
  #debounce: NodeJS.Timeout | undefined

  constructor(parts: RecorderParts) {
    this.#parts = parts
  }

  start(): void {
    const { transport, meshLog, membership } = this.#parts
    transport.handle(peerHistory, ({ head: { lastMs = Infinity, withEvents } }) => {
      if (withEvents) this.#observe()
      const nowMs = Date.now()
      return {
        nowMs,
        samples: this.#samples.filter(({ timeMs }) => timeMs >= nowMs - lastMs),
        events: withEvents ? this.#events.since(nowMs - lastMs) : [],
      }
    })
    // An election can start and finish between two samples.
    meshLog.onLeader(() => this.#observeSoon())
    membership.onChange(() => this.#observeSoon())
    this.#cores()
    void this.#measureStore()
    this.#timer = setInterval(() => {
      this.#sample()
      if (meshLog.log.status().appliedIndex !== this.#observedIndex) this.#observe()
    }, HISTORY.sampleEveryMs).unref()
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
    clearTimeout(this.#debounce)
    this.#observedIndex = undefined
  }

  #sample(): void {
    this.#samples.push({
      timeMs: Date.now(),
      cpuCores: this.#cores(),
      runningTasks: this.#parts.runningTasks(),
      rssBytes: process.memoryUsage.rss() + this.#parts.workerUsage().residentBytes,
      usedBytes: this.#usedBytes,
    })
    if (this.#samples.length > HISTORY.samplesMax) this.#samples.shift()
    void this.#measureStore()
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
        const { peerId, name } = member
        return {
          timeMs,
          type: 'peer',
          peerId,
          name,
          state: presenceOf(memberStatus(member, this.#parts, status)),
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
}: PeerStatus['members'][number]): Extract<MeshEvent, { type: 'peer' }>['state'] {
  if (state === 'left' || liveness === 'left') return 'left'
  if (liveness === 'alive') return 'up'
  if (liveness === 'stopped') return 'stopped'
  return liveness === 'dead' || state === 'down' ? 'gone' : 'silent'
}
