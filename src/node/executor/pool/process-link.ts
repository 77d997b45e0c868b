import type { ChildProcess } from 'node:child_process'
import type { Duplex } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import { adaptiveTimeout } from '../../../base/index.ts'
import { MessagePipe } from '../worker/message-pipe.ts'
import type { CachedPartition } from '../worker/storage/partition-cache.ts'
import {
  WATCHDOG,
  watchdogMessage,
  WatchdogReader,
  type WatchdogMessage,
} from '../worker/watchdog-protocol.ts'
import {
  PIPE_LOST_CODE,
  type FirstMessage,
  type FromWorker,
  type CacheLocation,
  type ProcessSettings,
  type ToWorker,
} from '../worker/worker-protocol.ts'
import type { WorkerEnd, WorkerLink, WorkerLinkEvents } from './worker-link.ts'
import { killProcess, pipeOf } from './worker-process.ts'

const MIB = 2 ** 20
/** The retained tail of a worker's output, where V8 prints why it aborted. */
const OUTPUT_TAIL_CHARS = 4_000
/** How long to wait for messages after an exit. A task's subprocess may hold the pipes open. */
const LAST_MESSAGES_MS = 1_000
/** How long a worker may take to exit after its watchdog thread has ended. */
const EXIT_MS = 1_000

/** A watchdog replies at once, but may still be starting on a busy machine. After this time it is presumed stuck. */
const ANSWER_TIMEOUT_MS = 10_000

export interface ProcessLinkOptions {
  child: ChildProcess
  settings: ProcessSettings
  /** The heap limit of a task. */
  heapBytes: number
  onBusy(isBusy: boolean): void
  /** The worker requests a new total of task memory. */
  onMemoryRequest(bytes: number): boolean
  onResident(bytes: number): void
  /** Reports the process's cumulative CPU time. */
  onCpuTime(ms: number): void
}

/**
 * Connects a `WorkerHandle` to a worker process. One pipe carries messages, and the other leads to the watchdog thread,
 * which replies even while a task blocks the process. When the process exits, the link diagnoses why.
 */
export class ProcessLink implements WorkerLink {
  readonly filePrefix: string
  readonly #events: WorkerLinkEvents
  readonly #options: ProcessLinkOptions
  readonly #child: ChildProcess
  readonly #pipe: MessagePipe<FirstMessage | ToWorker, FromWorker>
  readonly #watchdog: Duplex
  readonly #gone: Promise<void>
  #outputTail = ''
  #unreportedLines = 0
  #isKilled = false
  #killReason: string | undefined
  #begun: number | undefined
  #answerTimer: ReturnType<typeof adaptiveTimeout> | undefined
  /** Why the peer killed the worker. */
  #verdict: DeadProcess['verdict']

  constructor(options: ProcessLinkOptions, events: WorkerLinkEvents) {
    this.#options = options
    this.#events = events
    this.#child = options.child
    this.filePrefix = `process-${this.#child.pid}-`
    const line = pipeOf(this.#child, 3)
    this.#watchdog = pipeOf(this.#child, 4)
    this.#pipe = new MessagePipe(line, {
      onMessage(message) {
        if (message.type === 'ready') options.onResident(message.residentBytes)
        events.onMessage(message)
      },
      onBroken: ({ message }, unhandled) => {
        const broken = unhandled && `its peer failed to handle its message '${unhandled.type}': ${message}`
        this.#verdict = { broken: broken ?? PIPE_MISUSED }
        void this.kill()
      },
    })
    const reader = new WatchdogReader()
    this.#watchdog.on('data', (chunk: Uint8Array) => {
      for (const message of reader.push(chunk)) this.#onWatchdog(message)
    })
    // The worker is now uncontrollable. But an exiting process closes this pipe first, and a kill would hide its exit
    // code.
    this.#watchdog.once('close', () => {
      this.#isKilled = true
      // After a pause of this process, timers run before it learns of an exit.
      adaptiveTimeout(
        () => setImmediate(() => void this.kill('its watchdog thread had ended')),
        EXIT_MS,
      ).unref()
    })
    for (const stream of [this.#child.stdout!, this.#child.stderr!]) {
      stream.setEncoding('utf8')
      stream.on('data', (text: string) => {
        this.#outputTail = (this.#outputTail + text).slice(-OUTPUT_TAIL_CHARS)
        events.onConsole(text)
      })
    }
    this.#gone = this.#ended(line)
    this.#pipe.send({ type: 'settings', settings: options.settings })
  }

  post(message: ToWorker): void {
    // A worker that is being killed starts none of these tasks.
    if (this.#isKilled && message.type === 'run') this.#begun = 0
    this.#pipe.sendWithNext(message)
  }

  closeBatch(batch: number): void {
    this.#sendToWatchdog(WATCHDOG.closeBatch, batch, 0)
    this.#answerTimer = adaptiveTimeout(() => void this.kill('it did not answer'), ANSWER_TIMEOUT_MS)
    this.#answerTimer.unref()
  }

  stopTask(batch: number, number: number): void {
    this.#sendToWatchdog(WATCHDOG.stopTask, batch, number)
  }

  /** Under memory pressure, the worker spills instead of requesting more, and drops its copies of cached partitions. */
  setMemoryPressure(isShort: boolean): void {
    this.#sendToWatchdog(WATCHDOG.shortage, isShort ? 1 : 0, 0)
    if (isShort) this.post({ type: 'forget-copies' })
  }

  /** The watchdog samples memory at its full rate only while the peer checks it. */
  setMonitored(isMonitored: boolean): void {
    this.#sendToWatchdog(WATCHDOG.monitor, isMonitored ? 1 : 0, 0)
  }

  watch(isBusy: boolean): void {
    this.#options.onBusy(isBusy)
  }

  /** A process shares no memory with the peer, so it must fetch in-memory partitions. */
  cacheLocation({ chunks, file }: CachedPartition): CacheLocation | undefined {
    if (chunks !== undefined) return 'peer'
    return file === undefined ? undefined : { file: file.path, fileBytes: file.sizeBytes }
  }

  async kill(why = 'it was no longer needed'): Promise<void> {
    this.#isKilled = true
    if (killProcess(this.#child)) this.#killReason ??= why
    await this.#gone
  }

  /** Kills the worker as the largest one of a peer that is over its memory limit. */
  endForMemory(heldBytes: number, limitBytes: number): void {
    this.#verdict = { heldBytes, limitBytes }
    void this.kill()
  }

  #sendToWatchdog(...message: WatchdogMessage): void {
    this.#watchdog.write(watchdogMessage(...message))
  }

  #onWatchdog([kind, first, second]: WatchdogMessage): void {
    if (kind === WATCHDOG.batchClosed) {
      this.#answerTimer?.clear()
      this.#events.onBatchClosed(second)
    } else if (kind === WATCHDOG.want)
      this.#sendToWatchdog(WATCHDOG.granted, first, this.#options.onMemoryRequest(second * MIB) ? 1 : 0)
    else if (kind === WATCHDOG.state) {
      this.#unreportedLines = second
      this.#options.onResident(first * MIB)
    } else if (kind === WATCHDOG.processor) this.#options.onCpuTime(first)
  }

  async #ended(line: Duplex): Promise<void> {
    const allRead = new Promise(resolve => {
      line.once('close', resolve)
    })
    const failure = await new Promise<Error | undefined>(resolve => {
      this.#child.once('exit', () => resolve(undefined))
      this.#child.once('error', resolve)
    })
    // Messages sent before the exit must still be processed.
    if (failure === undefined)
      await Promise.race([allRead, delay(LAST_MESSAGES_MS, undefined, { ref: false })])
    this.#answerTimer?.clear()
    this.#events.onExit({
      begun: this.#begun,
      unreportedLines: this.#unreportedLines,
      cause: workerDeath({
        exitCode: this.#child.exitCode,
        signal: this.#child.signalCode,
        failure,
        outputTail: this.#outputTail,
        verdict: this.#verdict,
        killReason: this.#killReason,
        heapBytes: this.#options.heapBytes,
      }),
    })
  }
}

export interface DeadProcess {
  exitCode: number | null
  signal: NodeJS.Signals | null
  /** Why it could not start. */
  failure: Error | undefined
  /** The tail of its stdout and stderr. */
  outputTail: string
  /** Why the peer killed it: it used too much memory, or sent a message that could not be read or handled. */
  verdict: { heldBytes: number; limitBytes: number } | { broken: string } | undefined
  /** Set when its peer sent it SIGKILL. */
  killReason?: string | undefined
  heapBytes: number
}

const PIPE_MISUSED = 'a function closed or wrote to file descriptor 3, the pipe from the worker to its peer'
const HEAP_FULL = /heap out of memory|Reached heap limit/i
const TOO_LARGE = /invalid (array|size|string length|table size)/i

/** Diagnoses a worker's exit for the user whose task it ran. */
export function workerDeath(dead: DeadProcess): WorkerEnd['cause'] {
  const { exitCode, signal, failure, outputTail, verdict, killReason, heapBytes } = dead
  if (failure !== undefined) return crash(`it could not start: ${failure.message}`)
  if (verdict !== undefined && 'heldBytes' in verdict) return { type: 'memory', ...verdict }
  if (verdict !== undefined) return crash(verdict.broken)
  if (exitCode === PIPE_LOST_CODE) return crash(PIPE_MISUSED)
  if (TOO_LARGE.test(outputTail))
    return crash('V8 cannot make an array, map or text as large as it asked for')
  if (HEAP_FULL.test(outputTail)) return { type: 'memory', limitBytes: heapBytes }
  if (signal === 'SIGKILL' && killReason !== undefined)
    return crash(`its peer killed it because ${killReason}`)
  // A SIGKILL that the peer did not send is attributed to the kernel's OOM killer.
  if (signal === 'SIGKILL') return { type: 'memory', limitBytes: heapBytes }
  return crash(`its process ${signal === null ? `exited with code ${exitCode}` : `was killed by ${signal}`}`)
}

function crash(reason: string): WorkerEnd['cause'] {
  return { type: 'crash', reason }
}
