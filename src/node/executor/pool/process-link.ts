import type { ChildProcess } from 'node:child_process'
import type { Duplex } from 'node:stream'
import { MessageLine } from '../worker/message-line.ts'
import type { CachedPartition } from '../worker/partition-cache.ts'
import { WATCH, watchMessage, WatchReader, type WatchMessage } from '../worker/watch-line.ts'
import {
  LINE_LOST_CODE,
  type FirstMessage,
  type FromWorker,
  type KeptAt,
  type ProcessSettings,
  type ToWorker,
} from '../worker/worker-protocol.ts'
import type { WorkerEnd, WorkerLink, WorkerLinkEvents } from './worker-link.ts'
import { killProcess, pipeOf } from './worker-process.ts'

const MIB = 2 ** 20
/** Of what a worker wrote to its standard error last: there V8 says why it ended the process. */
const LAST_WORDS_CHARS = 4_000
/** Something that a task started may hold the ends of the pipes open. */
const LAST_MESSAGES_MS = 1_000
/** A worker whose watch thread has ended has so long to exit by itself. */
const EXIT_MS = 1_000

/** A watch thread answers at once, but on a busy machine it may still be starting. One that never does is stopped or stuck. */
const ANSWER_TIMEOUT_MS = 10_000

export interface ProcessLinkOptions {
  child: ChildProcess
  settings: ProcessSettings
  /** What a task may have of the heap. */
  heapBytes: number
  onBusy(isBusy: boolean): void
  /** Its tasks want to have so much in all. */
  onWant(bytes: number): boolean
  /** The system says that the process has so much. */
  onResident(bytes: number): void
  /** It has used so much of the processor since its start. */
  onProcessor(ms: number): void
}

/**
 * A worker that is a process of its own. Messages go over one pipe. The other one leads to its watch thread, which answers
 * whatever the task does.
 */
export class ProcessLink implements WorkerLink {
  readonly filePrefix: string
  readonly #events: WorkerLinkEvents
  readonly #options: ProcessLinkOptions
  readonly #child: ChildProcess
  readonly #line: MessageLine<FirstMessage | ToWorker, FromWorker>
  readonly #watch: Duplex
  readonly #gone: Promise<void>
  #lastWords = ''
  #untoldLines = 0
  #isKilled = false
  #killReason: string | undefined
  #begun: number | undefined
  #answerTimer: NodeJS.Timeout | undefined
  /** Why the peer ended it itself. */
  #verdict: { heldBytes: number; limitBytes: number } | { broken: string } | undefined

  constructor(options: ProcessLinkOptions, events: WorkerLinkEvents) {
    this.#options = options
    this.#events = events
    this.#child = options.child
    this.filePrefix = `process-${this.#child.pid}-`
    const line = pipeOf(this.#child, 3)
    this.#watch = pipeOf(this.#child, 4)
    this.#line = new MessageLine(line, {
      onMessage(message) {
        if (message.type === 'ready') options.onResident(message.residentBytes)
        events.onMessage(message)
      },
      onBroken: ({ message }) => {
        this.#verdict = { broken: message }
        void this.kill()
      },
    })
    const reader = new WatchReader()
    this.#watch.on('data', (chunk: Uint8Array) => {
      for (const message of reader.push(chunk)) this.#onWatch(message)
    })
    // Nobody would answer for it any more. But a process that exits closes this pipe first, and a kill would hide its exit code.
    this.#watch.once('close', () => {
      this.#isKilled = true
      // After a pause of this process, timers run before it learns of an exit.
      setTimeout(() => setImmediate(() => void this.kill('its watch thread had ended')), EXIT_MS).unref()
    })
    for (const stream of [this.#child.stdout!, this.#child.stderr!]) {
      stream.setEncoding('utf8')
      stream.on('data', (text: string) => {
        this.#lastWords = (this.#lastWords + text).slice(-LAST_WORDS_CHARS)
        events.onConsole(text)
      })
    }
    this.#gone = this.#ended(line)
    this.#line.send({ type: 'settings', settings: options.settings })
  }

  post(message: ToWorker): void {
    // It is on its way out, and begins nothing of this.
    if (this.#isKilled && message.type === 'run') this.#begun = 0
    this.#line.sendWithNext(message)
  }

  closeHand(hand: number): void {
    this.#tell(WATCH.closeHand, hand, 0)
    this.#answerTimer = setTimeout(() => void this.kill('it did not answer'), ANSWER_TIMEOUT_MS).unref()
  }

  stopTask(hand: number, number: number): void {
    this.#tell(WATCH.stopTask, hand, number)
  }

  /** While memory is short its task spills rather than to ask for more, and it gives up its copies. */
  tellShortage(isShort: boolean): void {
    this.#tell(WATCH.shortage, isShort ? 1 : 0, 0)
    if (isShort) this.post({ type: 'forget-copies' })
  }

  watch(isBusy: boolean): void {
    this.#options.onBusy(isBusy)
  }

  /** It has no part of the peer's memory. */
  keptAt({ chunks, file }: CachedPartition): KeptAt | undefined {
    if (chunks !== undefined) return 'peer'
    return file === undefined ? undefined : { file: file.path, fileBytes: file.sizeBytes }
  }

  async kill(why = 'it was no longer needed'): Promise<void> {
    this.#isKilled = true
    if (killProcess(this.#child)) this.#killReason ??= why
    await this.#gone
  }

  /** Ends it because all workers together have more than they may, and this one has the most. */
  endForMemory(heldBytes: number, limitBytes: number): void {
    this.#verdict = { heldBytes, limitBytes }
    void this.kill()
  }

  #tell(...message: WatchMessage): void {
    this.#watch.write(watchMessage(...message))
  }

  #onWatch([kind, first, second]: WatchMessage): void {
    if (kind === WATCH.handClosed) {
      clearTimeout(this.#answerTimer)
      this.#events.onHandClosed(second)
    } else if (kind === WATCH.want)
      this.#tell(WATCH.granted, first, this.#options.onWant(second * MIB) ? 1 : 0)
    else if (kind === WATCH.state) {
      this.#untoldLines = second
      this.#options.onResident(first * MIB)
    } else if (kind === WATCH.processor) this.#options.onProcessor(first)
  }

  async #ended(line: Duplex): Promise<void> {
    const allRead = new Promise(resolve => {
      line.once('close', resolve)
    })
    const failure = await new Promise<Error | undefined>(resolve => {
      this.#child.once('exit', () => resolve(undefined))
      this.#child.once('error', resolve)
    })
    // What it had sent before still counts.
    if (failure === undefined)
      await Promise.race([
        allRead,
        new Promise(resolve => {
          setTimeout(resolve, LAST_MESSAGES_MS).unref()
        }),
      ])
    clearTimeout(this.#answerTimer)
    this.#events.onExit({
      begun: this.#begun,
      untoldLines: this.#untoldLines,
      cause: workerDeath({
        exitCode: this.#child.exitCode,
        signal: this.#child.signalCode,
        failure,
        lastWords: this.#lastWords,
        verdict: this.#verdict,
        killReason: this.#killReason,
        heapBytes: this.#options.heapBytes,
      }),
    })
  }
}

/** What is known of a worker process that has ended. */
export interface DeadProcess {
  exitCode: number | null
  signal: NodeJS.Signals | null
  /** Why it could not start. */
  failure: Error | undefined
  /** The end of what it wrote to its streams. */
  lastWords: string
  /** Why its peer ended it: it held too much, or it sent what is no message. */
  verdict: { heldBytes: number; limitBytes: number } | { broken: string } | undefined
  /** Set when its peer sent it SIGKILL. */
  killReason?: string | undefined
  heapBytes: number
}

const HEAP_FULL = /heap out of memory|Reached heap limit/i
const TOO_LARGE = /invalid (array|size|string length|table size)/i

/** Why a worker process died, in words for the user whose task it ran. */
export function workerDeath(dead: DeadProcess): WorkerEnd['cause'] {
  const { exitCode, signal, failure, lastWords, verdict, killReason, heapBytes } = dead
  if (failure !== undefined) return crash(`it could not start: ${failure.message}`)
  if (verdict !== undefined && 'heldBytes' in verdict) return { type: 'memory', ...verdict }
  if (verdict !== undefined || exitCode === LINE_LOST_CODE)
    return crash('a function closed or wrote to file descriptor 3, the pipe from the worker to its peer')
  if (TOO_LARGE.test(lastWords)) return crash('V8 cannot make an array, map or text as large as it asked for')
  if (HEAP_FULL.test(lastWords)) return { type: 'memory', limitBytes: heapBytes }
  if (signal === 'SIGKILL' && killReason !== undefined)
    return crash(`its peer killed it because ${killReason}`)
  // Besides its peer, only the system ends a worker so, when memory is short.
  if (signal === 'SIGKILL') return { type: 'memory', limitBytes: heapBytes }
  return crash(`its process ${signal === null ? `exited with code ${exitCode}` : `was killed by ${signal}`}`)
}

function crash(reason: string): WorkerEnd['cause'] {
  return { type: 'crash', reason }
}
