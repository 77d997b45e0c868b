import { spawn, type ChildProcess } from 'node:child_process'
import { Socket } from 'node:net'
import { fileURLToPath } from 'node:url'
import { fromWire, moduleBeside, raceAbort, ShoalError } from '../base/index.ts'
import { childEnvironment, QUICK_IMPORTS_FLAG, WATCH_DESCRIPTOR } from '../node/child-processes.ts'
import type { QueryInput } from '../sql/serving.ts'
import { SQL_API } from './config.ts'
import { filePrefixOf, type Assignment, type FromQueryProcess, type ToQueryProcess } from './messages.ts'

/** Characters of a process's last output that explain its death. */
const STDERR_TAIL = 1_000
/** By default it grows to 192 MiB, and the process would exceed `idleBytesMax` after some hundred queries. */
const YOUNG_GENERATION_FLAG = '--max-semi-space-size=16'
const MAY_HAVE_COMMITTED = 'a statement that writes may or may not have taken effect'

export interface QueryListener {
  /** Cancels the query, but unlike its signal lets the answer run to its end, whose error lists what a script has committed. */
  interrupt?: AbortSignal | undefined
  /** For a reader's query, it is called once the process has started and is connected, and again after a pause. */
  onReady?: () => void
  /** The query waits for the answer of `onAsk`. */
  onPause?: () => void
  /** Gets lines for the log. */
  onNote?: (text: string) => void
  /** With `reportsInputs`, it is called before the query reads each input. */
  onInput?: (input: QueryInput) => void
  /** Answers `QueryScope.askPeer`, and never rejects. The signal aborts if the query ends first. */
  onAsk?: ((bytes: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>) | undefined
}

export interface Answer {
  /** The body of the response. @throws the query's error, after the pieces before it */
  readonly pieces: AsyncGenerator<Uint8Array, void>
  /** Those that have arrived so far. */
  readonly warnings: readonly string[]
}

export interface RunningQuery extends Answer {
  /** Resolves when the process has finished the query, or is gone. That does not depend on anybody reading the pieces. */
  readonly finished: Promise<void>
}

export interface ProcessRun extends RunningQuery {
  readonly warnings: string[]
  /** Whether the process has died before the query had any effect: no change, no job, and no byte of an answer. */
  isRepeatable(): boolean
}

interface Inbox {
  mayAttempt: boolean
  isReadOnly: boolean
  /** Whether a job or the answer has begun. */
  hasBegun: boolean
  /** One at most: the process waits for `more`. */
  pieces: Uint8Array[]
  warnings: string[]
  end: { error: Error | undefined } | undefined
  changed: PromiseWithResolvers<void>
  onEnd: () => void
  listener: QueryListener
}

/** The peer's end of a process that runs one query at a time (query-main.ts). */
export class QueryProcess {
  /** Resolves when the process is gone. */
  readonly exited: Promise<void>
  readonly #child: ChildProcess
  readonly #limitBytes: number = SQL_API.memoryBytes
  #inbox: Inbox | undefined
  #asking: AbortController | undefined
  #isUsable = true
  #stderr = ''
  /** The resident memory at which the watch thread killed the process. */
  #excessBytes: number | undefined

  constructor() {
    const path = fileURLToPath(moduleBeside(import.meta.url, 'query-main'))
    const child = spawn(
      process.execPath,
      [QUICK_IMPORTS_FLAG, YOUNG_GENERATION_FLAG, path, String(this.#limitBytes)],
      {
        stdio: ['ignore', 'ignore', 'pipe', 'ipc', 'pipe'],
        serialization: 'advanced',
        env: childEnvironment(),
        // Ctrl-C is for the peer, which then cancels its queries.
        detached: process.platform !== 'win32',
        windowsHide: true,
      },
    )
    this.#child = child
    child.on('message', (message: FromQueryProcess) => this.#onMessage(message))
    // A process that could not start is also reported as closed.
    child.on('error', error => this.#note(error.message))
    this.exited = new Promise(resolve => {
      child.once('close', (code, signal) => {
        this.#isUsable = false
        this.#end(this.#causeOfDeath(signal ?? `code ${code}`))
        resolve()
      })
    })
    if (child.pid === undefined) return
    child.stderr?.on('data', (chunk: Buffer) => this.#note(chunk.toString()))
    child.stdio[WATCH_DESCRIPTOR]?.on('data', (chunk: Buffer) => {
      this.#excessBytes = Number(chunk.toString())
    })
    // An idle one must not keep the peer's process alive.
    child.unref()
    child.channel?.unref()
    for (const pipe of child.stdio) if (pipe instanceof Socket) pipe.on('error', () => {}).unref()
  }

  /** Whether it can run another query. */
  get isUsable(): boolean {
    return this.#isUsable
  }

  /** Whether its query may be running without a job. */
  get mayBeInAttempt(): boolean {
    return this.#inbox?.mayAttempt === true && !this.#inbox.hasBegun
  }

  get filePrefix(): string {
    return filePrefixOf(this.#child.pid)
  }

  /**
   * @param signal Cancels the query. A process that does not stop in time is killed.
   * @param warnings Those of an earlier run of the query, which are added to.
   */
  run(
    assignment: Assignment,
    signal: AbortSignal,
    listener: QueryListener,
    warnings: string[] = [],
  ): ProcessRun {
    const { query, mayAttempt } = assignment
    const finished = Promise.withResolvers<void>()
    const stop = AbortSignal.any([signal, listener.interrupt ?? []].flat())
    let killing: NodeJS.Timeout | undefined
    const cancel = (): void => {
      this.#send({ type: 'cancel' })
      killing = setTimeout(() => this.kill(), SQL_API.cancelMs)
    }
    const inbox: Inbox = {
      mayAttempt,
      isReadOnly: query.isRestricted || query.question.kind !== 'sql',
      hasBegun: false,
      pieces: [],
      warnings,
      end: undefined,
      changed: Promise.withResolvers(),
      listener,
      onEnd: () => {
        stop.removeEventListener('abort', cancel)
        clearTimeout(killing)
        finished.resolve()
      },
    }
    this.#inbox = inbox
    this.#send({ type: 'query', ...assignment })
    if (stop.aborted) cancel()
    else stop.addEventListener('abort', cancel, { once: true })
    return {
      pieces: this.#pieces(inbox, signal),
      warnings,
      finished: finished.promise,
      isRepeatable: () => inbox.end !== undefined && inbox.isReadOnly && !inbox.hasBegun,
    }
  }

  kill(): void {
    this.#isUsable = false
    // Keep the event loop alive for callers that await `exited`.
    this.#child.ref()
    if (this.#child.pid === undefined) return
    this.#child.channel?.ref()
    for (const pipe of this.#child.stdio) if (pipe instanceof Socket) pipe.ref()
    this.#child.kill('SIGKILL')
  }

  async *#pieces(inbox: Inbox, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    for (;;) {
      const piece = inbox.pieces.shift()
      if (piece !== undefined) {
        // After the end, the process may already be running another query.
        if (inbox.end === undefined) this.#send({ type: 'more' })
        yield piece
      } else if (inbox.end === undefined) {
        inbox.changed = Promise.withResolvers()
        await raceAbort(inbox.changed.promise, signal)
      } else if (inbox.end.error === undefined) return
      else throw inbox.end.error
    }
  }

  #onMessage(message: FromQueryProcess): void {
    const inbox = this.#inbox
    if (inbox === undefined) return
    if (message.type === 'end') {
      receive(inbox, message.bytes)
      if (message.isSpent) this.kill()
      this.#end(message.error && fromWire(message.error))
    } else if (message.type === 'warning') {
      if (!inbox.warnings.includes(message.text)) inbox.warnings.push(message.text)
    } else if (message.type === 'read-only') inbox.isReadOnly = true
    else if (message.type === 'ready') inbox.listener.onReady?.()
    else if (message.type === 'note') inbox.listener.onNote?.(message.text)
    else if (message.type === 'ask') void this.#reply(message.bytes)
    else if (message.type === 'input') {
      inbox.listener.onInput?.(message.input)
      this.#send({ type: 'recorded' })
    } else receive(inbox, message.bytes)
  }

  async #reply(question: Uint8Array): Promise<void> {
    this.#asking = new AbortController()
    const { signal } = this.#asking
    const listener = this.#inbox?.listener
    listener?.onPause?.()
    const bytes = await listener?.onAsk?.(question, signal)
    // The process would take a late reply for one to its next query.
    if (bytes === undefined || signal.aborted) return
    listener?.onReady?.()
    this.#send({ type: 'reply', bytes })
  }

  #end(error: Error | undefined): void {
    this.#asking?.abort()
    const inbox = this.#inbox
    if (inbox === undefined) return
    this.#inbox = undefined
    inbox.end = { error }
    inbox.changed.resolve()
    inbox.onEnd()
  }

  #send(message: ToQueryProcess): void {
    // It fails only when the process is gone, which 'close' reports.
    if (this.#child.pid !== undefined) this.#child.send(message, () => {})
  }

  #note(text: string): void {
    this.#stderr = (this.#stderr + text).slice(-STDERR_TAIL)
  }

  #causeOfDeath(how: string): ShoalError {
    const limitBytes = this.#limitBytes
    if (this.#excessBytes !== undefined) {
      return new ShoalError(
        'TASK_MEMORY',
        { operator: 'the query process', bytes: this.#excessBytes, limitBytes },
        `the process that plans this query exceeded its ${Math.round(limitBytes / 2 ** 20)} MiB of memory, a limit that ` +
          `\`shoal sql\` does not have; ${MAY_HAVE_COMMITTED}`,
      )
    }
    const reason = this.#stderr.trim() || how
    if (this.#child.pid === undefined)
      return new ShoalError('INTERNAL', { reason }, `the process for this query could not start: ${reason}`)
    return new ShoalError(
      'INTERNAL',
      { reason },
      `the process that ran this query ended with ${how}; ${MAY_HAVE_COMMITTED}`,
    )
  }
}

function receive(inbox: Inbox, bytes: Uint8Array | undefined): void {
  inbox.hasBegun = true
  if (bytes === undefined || bytes.byteLength === 0) return
  inbox.pieces.push(bytes)
  inbox.changed.resolve()
}
