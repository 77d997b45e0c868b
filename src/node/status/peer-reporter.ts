import { asPeerId, hasLabels, inParallel, slowdown, type PeerId } from '../../base/index.ts'
import { REPORT } from '../config.ts'
import type { Executor } from '../executor/executor.ts'
import { MESH_VERSION } from '../log/mesh-version.machine.ts'
import { SAMPLING } from './config.ts'
import { CpuMeter, processorMs } from './cpu-meter.ts'
import { HistoryRecorder } from './history-recorder.ts'
import { leaderSilence, type StatusParts, countOwnedSlots } from './peer-status.ts'
import { degradedLinks, type LinkSource } from './degraded-links.ts'
import {
  isOverloaded,
  meshVitals,
  vitals,
  type PeerVitals,
  type DegradedLink,
  type ReportedPeer,
} from '../messages/report-messages.ts'
import { duckdbVersion } from '../../sql/client.ts'

export interface ReporterParts extends StatusParts {
  transport: StatusParts['transport'] & LinkSource & { linkedPeers(): PeerId[] }
  runningTasks(): number
  executor: Pick<Executor, 'resourcesInUse' | 'spilledBytes' | 'shuffleTraffic' | 'cacheUsage'>
  /** The peer's memory budget; undefined when it was started without one. */
  memoryBytes: number | undefined
  /** The peers that refuse copies because their disks are full. Only the leader knows of any. */
  fullPeers(): PeerId[]
  /** The id and size of the block store's disk. */
  diskId(): Promise<{ disk: string; diskBytes: number }>
  /** Where the peer serves HTTP, if it does. */
  servers: { readonly http?: string; readonly postgres?: string }
}

/**
 * Serves this peer's vitals (its load, memory, disk and links), and collects those of all live peers when a client asks
 * for a mesh report. A peer that does not answer in time is listed without vitals, and does not fail the report.
 */
export class PeerReporter implements Disposable {
  readonly #parts: ReporterParts
  readonly #cpu: CpuMeter
  readonly #mainThread: CpuMeter
  readonly #history: HistoryRecorder
  #overloadedMs = -Infinity

  constructor(parts: ReporterParts) {
    this.#parts = parts
    this.#history = new HistoryRecorder(parts, () => this.#sample())
    // Not event loop utilization, which also counts the wait for a core.
    this.#mainThread = new CpuMeter(parts.clock, () => processorMs(process.threadCpuUsage()))
    this.#cpu = new CpuMeter(parts.clock, () => processorMs() + parts.workerUsage().processorMs)
  }

  start(): void {
    const { transport } = this.#parts
    transport.handle(vitals, () => this.#vitals())
    transport.handle(meshVitals, async ({ head: { startAt, only }, signal }) => {
      const wanted = only && new Set(only)
      const live = this.#liveMembers().filter(({ peerId }) => wanted?.has(peerId) ?? true)
      const page = live.slice(startAt, startAt + REPORT.pagePeers)
      let links = 0
      const peers = (await this.#ask(page, signal)).filter(
        peer => (links += peer.vitals?.links?.length ?? 0) <= REPORT.pageLinks,
      )
      return { peers, more: startAt + peers.length < live.length }
    })
    this.#history.start()
  }

  [Symbol.dispose](): void {
    this.#history[Symbol.dispose]()
  }

  #sample(): void {
    this.#cpu.sample()
    this.#mainThread.sample()
    if (isOverloaded({ slowdown: slowdown() })) this.#overloadedMs = this.#parts.clock.nowMs()
  }

  /** Members to ask, in the order in which they joined. */
  #liveMembers(): ReportedPeer[] {
    const { meshLog, files } = this.#parts
    return meshLog.state.members
      .members()
      .filter(({ peerId, state }) => state === 'up' && files.isAlive(peerId))
      .map(({ peerId, name, temporary }) => ({ peerId, name, ...(temporary === true && { temporary }) }))
  }

  async #ask(peers: readonly ReportedPeer[], signal: AbortSignal): Promise<ReportedPeer[]> {
    const answers = [...peers]
    await inParallel(peers.entries(), REPORT.parallel, signal, async ([at, peer]) => {
      const reported = await this.#vitalsOf(peer.peerId, signal)
      if (reported !== undefined) answers[at] = { ...peer, vitals: reported }
    })
    return answers
  }

  async #vitalsOf(peerId: string, signal: AbortSignal): Promise<PeerVitals | undefined> {
    const { transport } = this.#parts
    if (peerId === transport.self) return await this.#vitals()
    const options = { timeoutMs: REPORT.peerTimeoutMs, signal }
    try {
      return (await transport.call(asPeerId(peerId), vitals, {}, options)).head
    } catch {
      signal.throwIfAborted()
      return undefined
    }
  }

  /** Voters come first, as the quorum is computed from their links. */
  #degradedLinks(): DegradedLink[] {
    const { transport, meshLog, files } = this.#parts
    const { voters } = meshLog.log.status()
    const others = transport
      .linkedPeers()
      .filter(peer => meshLog.state.members.member(peer)?.state === 'up' && files.isAlive(peer))
      .sort((a, b) => Number(voters.includes(b)) - Number(voters.includes(a)))
    return degradedLinks(transport, others)
  }

  async #vitals(): Promise<PeerVitals> {
    const { meshLog, executor, version, workers, resources, memoryBytes, clock, startedMs } = this.#parts
    const { space, forgot, appliedIndex } = meshLog.log.status()
    const damages = meshLog.damagedLogs()
    const last = damages.at(-1)
    // A failed disk may not report its id.
    const disk = await this.#parts.diskId().catch(() => undefined)
    const { damaged, damagedCount, scrub, ...store } = await this.#parts.blocks()
    // `damaged` is truncated, so only `damagedCount` is exact when there are many.
    const corrupt = damaged.filter(({ state }) => state === 'corrupt').length
    this.#sample()
    const duckdb = duckdbVersion()
    const fullPeers = this.#parts.fullPeers()
    return {
      version,
      meshVersion: MESH_VERSION,
      ...(duckdb !== undefined && { duckdb }),
      pid: process.pid,
      upMs: clock.nowMs() - startedMs,
      workers,
      runningTasks: this.#parts.runningTasks(),
      ...(hasLabels(resources) && { resources, resourcesInUse: executor.resourcesInUse }),
      cpuCores: this.#cpu.cores(),
      mainThreadUtilization: Math.min(1, this.#mainThread.cores()),
      slowdown: slowdown(),
      wasOverloaded: clock.nowMs() - this.#overloadedMs < SAMPLING.overloadMemoryMs,
      rssBytes: process.memoryUsage.rss() + this.#parts.workerUsage().residentBytes,
      // The system counts in KiB.
      rssPeakBytes: process.resourceUsage().maxRSS * 1024,
      ...(memoryBytes === undefined ? {} : { memoryBytes }),
      spilledBytes: executor.spilledBytes,
      shuffles: executor.shuffleTraffic,
      kept: executor.cacheUsage,
      appliedIndex,
      ...leaderSilence(this.#parts),
      links: this.#degradedLinks(),
      space,
      forgot,
      damagedLogs: damages.length,
      ...(last === undefined
        ? {}
        : { damagedLog: { reason: last.reason.slice(0, 1_000), folder: last.folder } }),
      slotsOwned: countOwnedSlots(this.#parts),
      ...(fullPeers.length > 0 && { fullPeers }),
      ...this.#parts.servers,
      store: {
        blocks: store.blocks,
        usedBytes: store.usedBytes,
        freeBytes: store.freeBytes,
        ...disk,
        ...(store.failure === undefined ? {} : { failure: store.failure }),
        corrupt,
        missing: damagedCount - corrupt,
        found: store.corruptFound + store.missingFound,
        repaired: store.repaired,
        scrubDue: scrub.due,
        ...(scrub.oldestAgeMs === undefined ? {} : { scrubOldestMs: scrub.oldestAgeMs }),
      },
    }
  }
}
