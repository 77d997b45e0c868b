import type { ListedJob, LiveEvents, MeshHistory, MeshState, OtherServers } from '../../api/api-types.ts'
import { JobRecorder } from '../model/job-recorder.ts'
import { KnownServers, type Server } from '../model/known-servers.ts'
import { mergeHistory, reloadHistory, HISTORY_MS } from '../model/mesh-snapshot.ts'
import { partitionsOf, type Partition } from '../model/partitions.ts'
import { getJson } from './api-client.ts'
import { PROBE_TIMEOUT_MS, findFailoverUrl } from './failover.ts'

/** The peer is suspected after three missed heartbeats. */
const SILENCE_MS = 6_000
const RECONNECT_MS = 1_000
/** Browsers allow six connections per origin, so a tab closes its stream after being hidden this long. */
const HIDDEN_MS = 30_000
/** Coalesces a burst of updates into one render. */
const DRAW_MS = 100

/** The page's copy of the mesh state. */
export interface LiveState {
  /** `searching`: the peer is unreachable; `alone`: so are all others; `refused`: the cookie is no longer valid. */
  link: 'open' | 'searching' | 'alone' | 'refused'
  /** By the peer's clock. Frozen while the peer is unreachable. */
  nowMs: number
  mesh?: MeshState
  history?: MeshHistory
  /** Replica placement after each change since the page was opened. */
  placements: { atMs: number; total: number; partitions: Partition[] }[]
  jobs?: ListedJob[]
  others: OtherServers
  /** The job being followed. It is a new object whenever the recorder has new events. */
  job?: { recorder: JobRecorder; end?: LiveEvents['job-end'] }
}

/** The event stream of one tab. It reconnects, and fails over to another peer when its own is down. */
export class Connection {
  live: LiveState = { link: 'open', nowMs: Date.now(), placements: [], others: { doors: [] } }
  readonly #onChange: () => void
  readonly #servers: KnownServers
  #current = new AbortController()
  #clockOffsetMs = 0
  #watchdog: number | undefined
  #willDraw = false

  /** @param brought The servers that the page knew before it moved here. */
  constructor(onChange: () => void, brought: readonly Server[]) {
    this.#onChange = onChange
    this.#servers = new KnownServers(brought)
    let hiding: number | undefined
    document.addEventListener('visibilitychange', () => {
      clearTimeout(hiding)
      if (document.hidden) hiding = window.setTimeout(() => this.#close(), HIDDEN_MS)
      else if (this.#current.signal.aborted) this.#open()
    })
    if (document.hidden) hiding = window.setTimeout(() => this.#close(), HIDDEN_MS)
    this.#open()
  }

  /** Subscribes to this job's events, replacing any previous subscription. */
  follow(jobId: string): void {
    const { job } = this.live
    if (job?.recorder.jobId === jobId && job.end?.error === undefined) return
    this.#update({ job: { recorder: new JobRecorder(jobId) } })
    this.#open()
  }

  #open(): void {
    const signal = this.#reset()
    const { recorder } = this.live.job ?? {}
    const query = new URLSearchParams(
      recorder === undefined ? {} : { job: recorder.jobId, after: recorder.cursor },
    )
    const source = new EventSource(`/api/v1/live?${query.toString()}`)
    const expect = (): void => this.#after(SILENCE_MS, () => void this.#failOver())
    const on = <Name extends keyof LiveEvents>(
      name: Name,
      take: (data: LiveEvents[Name]) => Partial<LiveState>,
    ): void => {
      source.addEventListener(name, (event: MessageEvent<string>) => {
        expect()
        this.#update({
          ...take(JSON.parse(event.data)),
          link: 'open',
          nowMs: Date.now() + this.#clockOffsetMs,
        })
      })
    }
    signal.addEventListener('abort', () => source.close())
    source.addEventListener('error', () => void this.#failOver())
    expect()
    on('beat', ({ nowMs }) => {
      this.#clockOffsetMs = nowMs - Date.now()
      return {}
    })
    on('mesh', mesh => ({ mesh }))
    on('jobs', jobs => ({ jobs }))
    on('doors', others => {
      this.#servers.add(others.doors)
      return { others }
    })
    on('news', news =>
      this.live.history === undefined ? {} : { history: mergeHistory(this.live.history, news) },
    )
    on('placement', placement => {
      const atMs = Date.now() + this.#clockOffsetMs
      const retained = this.live.placements.filter(
        (_, at, all) => (all[at + 1]?.atMs ?? atMs) > atMs - HISTORY_MS,
      )
      return {
        placements: [...retained, { atMs, total: placement.partitions, partitions: partitionsOf(placement) }],
      }
    })
    if (recorder !== undefined) {
      on('job', events => {
        recorder.add(events)
        return { job: { recorder } }
      })
      on('job-end', end => ({ job: { recorder, end } }))
    }
    void this.#loadHistory(signal)
  }

  async #loadHistory(signal: AbortSignal): Promise<void> {
    try {
      const past = await getJson('history', '', signal)
      this.#update({ history: reloadHistory(this.live.history, past) })
    } catch {
      if (!signal.aborted) await this.#failOver()
    }
  }

  /** Probes the current peer first, because the stream also breaks when a laptop sleeps or a proxy times out. */
  async #failOver(): Promise<void> {
    const signal = this.#reset()
    const own = await fetch('/', { method: 'HEAD', signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) }).catch(
      () => undefined,
    )
    if (signal.aborted) return
    if (own?.status === 401) this.#update({ link: 'refused' })
    else if (own?.ok !== true) {
      if (this.live.link !== 'alone') this.#update({ link: 'searching' })
      const { mesh, others } = this.live
      const former = this.#servers.of(mesh?.members ?? [], location.hostname)
      const there = await findFailoverUrl(others, former, mesh?.name ?? '')
      if (signal.aborted) return
      if (there !== undefined) return location.replace(there)
      this.#update({ link: 'alone' })
    }
    this.#after(this.live.link === 'open' ? RECONNECT_MS : PROBE_TIMEOUT_MS, () => this.#open())
  }

  #reset(): AbortSignal {
    this.#close()
    this.#current = new AbortController()
    return this.#current.signal
  }

  #close(): void {
    this.#current.abort()
    clearTimeout(this.#watchdog)
  }

  #after(delayMs: number, act: () => void): void {
    clearTimeout(this.#watchdog)
    this.#watchdog = window.setTimeout(act, delayMs)
  }

  #update(news: Partial<LiveState>): void {
    this.live = { ...this.live, ...news }
    if (this.#willDraw) return
    this.#willDraw = true
    setTimeout(() => {
      this.#willDraw = false
      this.#onChange()
    }, DRAW_MS)
  }
}
