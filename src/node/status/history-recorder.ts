import { HISTORY } from '../config.ts'
import { peerHistory, type MeshEvent, type PeerSample } from '../messages/history-messages.ts'
import type { PeerStatus } from '../messages/log-messages.ts'
import { processorMs } from './cpu-meter.ts'
import { MeshDiary } from './mesh-diary.machine.ts'
import { replicaCounts, memberStatus, type StatusParts } from './peer-status.ts'

type RecorderParts = StatusParts & { runningTasks(): number }

/** Remembers the last minutes of this peer, and what it saw happen to the mesh. All of it is in memory only. */
export class HistoryRecorder implements Disposable {
  readonly #parts: RecorderParts
  readonly #events = new MeshDiary()
  readonly #samples: PeerSample[] = []
  #spent = { atMs: 0, processorMs: 0 }
  #usedBytes = 0
  #isMeasuring = false
  /** The log's index at the last look; undefined before the first. */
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
    // An election is over sooner than the next sample is taken.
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

  /** Since the last call, in hundredths. */
  #cores(): number {
    const before = this.#spent
    this.#spent = {
      atMs: this.#parts.clock.nowMs(),
      processorMs: processorMs() + this.#parts.workerUsage().processorMs,
    }
    const cores = (this.#spent.processorMs - before.processorMs) / Math.max(1, this.#spent.atMs - before.atMs)
    return Math.max(0, Math.round(cores * 100) / 100)
  }

  /** For the next sample: a disk that hangs must neither stop the samples nor be asked again and again. */
  async #measureStore(): Promise<void> {
    if (this.#isMeasuring) return
    this.#isMeasuring = true
    this.#usedBytes = (await this.#parts.files.store.usage().catch(() => undefined))?.usedBytes ?? 0
    this.#isMeasuring = false
  }

  #observeSoon(): void {
    // A peer that has just started is still learning how things are. That is nothing that happens to the mesh.
    if (this.#observedIndex === undefined) return
    this.#debounce ??= setTimeout(() => {
      this.#debounce = undefined
      this.#observe()
    }, HISTORY.debounceMs).unref()
  }

  #observe(): void {
    const { log, state } = this.#parts.meshLog
    // A peer that is joining would take all members for new ones.
    if (state.members.member(this.#parts.transport.self) === undefined) return
    const status = log.status()
    const { leader, term, voters } = status
    const { short, ...copies } = replicaCounts(this.#parts.files)
    const timeMs = Date.now()
    this.#observedIndex = status.appliedIndex
    this.#events.note([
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

/** One word for what log and gossip say. Gossip comes first, because the log stands still without a leader. */
function presenceOf({
  state,
  liveness,
}: PeerStatus['members'][number]): Extract<MeshEvent, { type: 'peer' }>['state'] {
  if (state === 'left' || liveness === 'left') return 'left'
  if (liveness === 'alive') return 'up'
  if (liveness === 'stopped') return 'stopped'
  return liveness === 'dead' || state === 'down' ? 'gone' : 'silent'
}
