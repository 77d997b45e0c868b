import type { ChildProcess } from 'node:child_process'
import { freemem } from 'node:os'
import { WorkerHandle } from './worker-handle.ts'
import { ProcessLink } from './process-link.ts'
import type { TaskHost, TaskHostEvents, TaskHosts, WorkerUsage } from './task-host.ts'
import { residentBytes } from '../worker/resident-bytes.ts'
import { MemoryGrants } from '../worker/memory-grants.ts'
import type { WorkerLink, WorkerLinkEvents } from './worker-link.ts'
import { WorkerMemoryMachine } from './worker-memory.machine.ts'
import { killProcess, startWorkerProcess } from './worker-process.ts'
import type { WorkerThreadsOptions } from './worker-threads.ts'
import { exponentialBackoff, sleep, slowdown } from '../../../base/index.ts'

const MIB = 2 ** 20
/** The interval of memory checks while tasks run. It matches that of the workers' reports. */
const MEMORY_CHECK_MS = 100
/** The interval of checks for idle workers to retire, while there may be any. */
const IDLE_CHECK_MS = 10_000
/** A worker that has been idle this long is retired if it has grown by more than `BLOAT_BYTES_MAX`. */
const BLOAT_IDLE_MS = 30_000
const BLOAT_BYTES_MAX = 128 * MIB
/** Headroom above a task's heap limit, for the young generation and buffers in flight. */
const HEAP_HEADROOM_BYTES = 96 * MIB
/** The idle timeout of all workers but the last. */
const IDLE_MS = 5 * 60_000
/** The initial backoff after a failed spawn. It doubles with each failure. */
const START_PAUSE_MS = 1_000
const START_PAUSE_MAX_MS = 30_000
/** Delays the spare worker's start, so that it does not compete with the first task. */
const SPARE_AFTER_MS = 1_000

export interface WorkerProcessesOptions extends WorkerThreadsOptions {
  /** The limit for all workers' copies of cached partitions, in encoded bytes. */
  copiedBytes: number
  /** The memory limit for the peer and its workers together, above their idle usage. */
  totalBytes: number
  /** Memory of the machine or container that must stay free. */
  memoryReserveBytes: number
}

interface WorkerState {
  link: ProcessLink
  events: TaskHostEvents
  isPrivate(): boolean
  residentBytes: number
  processorMs: number
  /** Undefined while it has a task. */
  idleSinceMs: number | undefined
}

/**
 * Starts the workers of `WorkerPool` as child processes, so that a task cannot crash the peer or other workers. It
 * enforces their memory limit and retires idle ones. A warm spare replaces one that dies, because starting a process
 * takes as long as many whole jobs.
 */
export class WorkerProcesses implements TaskHosts {
  readonly #options: WorkerProcessesOptions
  readonly #bytesMax: number
  readonly #grants: MemoryGrants
  readonly #memory: WorkerMemoryMachine
  readonly #working = new Map<number, WorkerState>()
  readonly #peerIdleBytes = residentBytes()
  #spare: { child: ChildProcess; sinceMs: number } | undefined
  #idleTimer: NodeJS.Timeout | undefined
  #spareTimer: NodeJS.Timeout | undefined
  #memoryTimer: NodeJS.Timeout | undefined
  #processorMs = 0
  /** Consecutive failed spawns. */
  #failedStarts = 0
  #isShort = false
  #isClosed = false

  constructor(options: WorkerProcessesOptions) {
    const { workers, memoryBytes, totalBytes, memoryReserveBytes, oldSpaceMb } = options
    this.#options = options
    // Even the smallest budget must allow one task its full heap.
    this.#bytesMax = Math.max(totalBytes, oldSpaceMb * MIB + HEAP_HEADROOM_BYTES)
    this.#grants = MemoryGrants.of(workers, memoryBytes)
    this.#memory = new WorkerMemoryMachine({
      bytesMax: this.#bytesMax,
      workers,
      reserveBytes: memoryReserveBytes,
    })
  }

  close(): void {
    for (const timer of [this.#idleTimer, this.#memoryTimer, this.#spareTimer]) clearInterval(timer)
    this.#isClosed = true
    this.#endSpare()
  }

  start({ worker, isLarge, events }: Parameters<TaskHosts['start']>[0]): TaskHost {
    const { settings, workers, copiedBytes, oldSpaceMb, aloneOldSpaceMb, broadcastBytes, services } =
      this.#options
    const heapMb = isLarge ? aloneOldSpaceMb : oldSpaceMb
    const host: WorkerHandle = new WorkerHandle({
      start: linkEvents => {
        let child: ChildProcess
        try {
          child =
            (isLarge ? undefined : this.#takeSpare()) ?? startWorkerProcess(heapMb, this.#options.totalBytes)
        } catch (error) {
          this.#failedStarts += 1
          const pauseMs = exponentialBackoff(START_PAUSE_MS, this.#failedStarts - 1, START_PAUSE_MAX_MS)
          return new FailedStart(String(error), pauseMs, linkEvents)
        }
        const link = new ProcessLink(
          {
            child,
            settings: {
              ...settings,
              totalBytes: this.#options.totalBytes,
              shareBytes: this.#grants.shareBytes,
              copiedBytesMax: Math.floor(copiedBytes / workers),
            },
            heapBytes: heapMb * MIB,
            onBusy: isBusy => this.#onBusy(worker, isBusy),
            onMemoryRequest: bytes => this.#grants.resize(worker, bytes),
            onCpuTime: ms => this.#onCpuTime(worker, ms),
            onResident: bytes => this.#onResident(worker, bytes),
          },
          linkEvents,
        )
        this.#working.set(worker, {
          link,
          events,
          isPrivate: () => host.isPrivate,
          residentBytes: 0,
          processorMs: 0,
          idleSinceMs: performance.now(),
        })
        if (this.#isShort) link.setMemoryPressure(true)
        if (this.#memoryTimer !== undefined) link.setMonitored(true)
        return link
      },
      broadcastBytes,
      cacheDirectory: settings.cacheDirectory,
      services,
      events: {
        ...events,
        onReady: () => {
          this.#failedStarts = 0
          this.#memory.ready(worker, this.#working.get(worker)?.residentBytes ?? 0)
          events.onReady()
        },
        onExit: (begun, error) => {
          this.#working.delete(worker)
          this.#memory.gone(worker)
          this.#grants.resize(worker, 0)
          events.onExit(begun, error)
        },
      },
    })
    return host
  }

  get usage(): WorkerUsage {
    let residentBytes = 0
    for (const working of this.#working.values()) residentBytes += working.residentBytes
    return { residentBytes, processorMs: this.#processorMs }
  }

  get isMemoryShort(): boolean {
    return this.#isShort
  }

  #takeSpare(): ChildProcess | undefined {
    const spare = this.#spare?.child
    this.#spare = undefined
    return spare?.exitCode === null && spare.signalCode === null ? spare : undefined
  }

  #startSpare(): void {
    try {
      if (this.#spare !== undefined) return
      const child = startWorkerProcess(this.#options.oldSpaceMb, this.#options.totalBytes)
      this.#spare = { child, sinceMs: performance.now() }
      this.#scheduleIdleCheck()
      child.once('exit', () => {
        if (this.#spare?.child === child) this.#spare = undefined
      })
    } catch {
      // The spare is optional. A task that gets no worker reports the failure.
    }
  }

  #endSpare(): void {
    if (this.#spare !== undefined) killProcess(this.#spare.child)
    this.#spare = undefined
  }

  #onBusy(worker: number, isBusy: boolean): void {
    const working = this.#working.get(worker)
    if (working === undefined || this.#isClosed) return
    if (!isBusy) {
      working.idleSinceMs = performance.now()
      return
    }
    working.idleSinceMs = undefined
    if (this.#memoryTimer === undefined) this.#setMonitored(true)
    if (this.#spare === undefined) {
      this.#spareTimer ??= setTimeout(() => {
        this.#spareTimer = undefined
        this.#startSpare()
      }, SPARE_AFTER_MS * slowdown()).unref()
    }
  }

  #onCpuTime(worker: number, ms: number): void {
    const working = this.#working.get(worker)
    if (working === undefined) return
    this.#processorMs += ms - working.processorMs
    working.processorMs = ms
  }

  #onResident(worker: number, bytes: number): void {
    const working = this.#working.get(worker)
    if (working !== undefined) working.residentBytes = bytes
    this.#memory.resident(worker, bytes)
    this.#scheduleIdleCheck()
  }

  #checkMemory(): void {
    const verdict = this.#memory.check({
      peerBytes: residentBytes() - this.#peerIdleBytes,
      // A container's own figure includes the page cache, so only the budget applies there. The same holds for macOS.
      availableBytes: process.platform === 'linux' ? freemem() : Infinity,
      idle: [...this.#working].flatMap(([worker, { idleSinceMs }]) =>
        idleSinceMs === undefined ? [] : [worker],
      ),
    })
    if (verdict.type === 'over') {
      const { worker, heldBytes } = verdict
      const working = this.#working.get(worker)
      // An idle worker is retired without failing a task.
      if (working?.idleSinceMs === undefined) working?.link.endForMemory(heldBytes, this.#bytesMax)
      else working.events.onRetiring()
    }
    const isShort = verdict.type !== 'fine'
    if (isShort !== this.#isShort) {
      this.#isShort = isShort
      for (const { link } of this.#working.values()) link.setMemoryPressure(isShort)
    }
    if (isShort || Array.from(this.#working.values()).some(({ idleSinceMs }) => idleSinceMs === undefined))
      return
    this.#setMonitored(false)
  }

  #setMonitored(isMonitored: boolean): void {
    clearInterval(this.#memoryTimer)
    this.#memoryTimer = isMonitored
      ? setInterval(() => this.#checkMemory(), MEMORY_CHECK_MS).unref()
      : undefined
    for (const { link } of this.#working.values()) link.setMonitored(isMonitored)
  }

  #scheduleIdleCheck(): void {
    if (this.#isClosed || this.#idleTimer !== undefined) return
    const isBloated = this.#working.keys().some(worker => this.#memory.heldBytes(worker) > BLOAT_BYTES_MAX)
    if (this.#spare === undefined && this.#working.size <= 1 && !isBloated) return
    this.#idleTimer = setTimeout(() => {
      this.#idleTimer = undefined
      this.#retireIdle()
      this.#scheduleIdleCheck()
    }, IDLE_CHECK_MS).unref()
  }

  #retireIdle(): void {
    const nowMs = performance.now()
    const isOld = (sinceMs: number | undefined): boolean => sinceMs !== undefined && nowMs - sinceMs > IDLE_MS
    if (isOld(this.#spare?.sinceMs)) this.#endSpare()
    let left = this.#working.size
    for (const [worker, working] of this.#working) {
      const { events, idleSinceMs } = working
      // It ends with its program, or when memory is short.
      if (working.isPrivate()) continue
      if (idleSinceMs === undefined || nowMs - idleSinceMs < BLOAT_IDLE_MS) continue
      if (this.#memory.heldBytes(worker) <= BLOAT_BYTES_MAX && (left === 1 || !isOld(idleSinceMs))) continue
      left -= 1
      events.onRetiring()
    }
  }
}

/** Stands in for a worker that could not be spawned. It exits after a backoff, which delays the next try. */
export class FailedStart implements WorkerLink {
  readonly filePrefix = 'no-process-'
  readonly #killed = new AbortController()
  readonly #gone: Promise<void>

  constructor(reason: string, pauseMs: number, events: WorkerLinkEvents) {
    const exit = (): void => events.onExit({ begun: 0, unreportedLines: 0, cause: { type: 'crash', reason } })
    this.#gone = sleep(pauseMs, { signal: this.#killed.signal }).then(exit, exit)
  }

  async kill(): Promise<void> {
    this.#killed.abort()
    await this.#gone
  }

  post(): void {}

  closeBatch(): void {}

  stopTask(): void {}

  watch(): void {}

  cacheLocation(): undefined {}
}
