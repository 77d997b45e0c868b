import { formatWithOptions } from 'node:util'
import { truncate } from '../../../base/printable.ts'
import { RateLimit, TASK_OUTPUT, type OutputLevel, type PrintedLine } from '../../../rdd/worker.ts'

const METHODS = ['log', 'info', 'warn', 'error', 'debug'] as const

const SUPPRESSED = 0
const BUFFERED = 1

/** Returns and resets the number of lines that a dead thread neither sent nor reported as suppressed. */
export function takeUnreported(counts: Int32Array): number {
  return Atomics.exchange(counts, SUPPRESSED, 0) + Atomics.exchange(counts, BUFFERED, 0)
}

export interface TaskConsoleParts {
  /** Sends lines to the peer. Must not block. */
  post(lines: PrintedLine[]): void
  /** Two shared counters that outlive the thread: unreported suppressed lines, and buffered lines. */
  counts: Int32Array
  nowMs(): number
}

/**
 * Captures `console`, stdout and stderr in a worker, and sends the lines to its peer in batches. Printing never blocks.
 * Lines above the rate limit are only counted, in shared memory, so that the count can outlive a crash.
 */
export class TaskConsole {
  readonly #parts: TaskConsoleParts
  #rate: RateLimit
  #lines: PrintedLine[] = []
  /** The first line goes at once. */
  #postedMs = -Infinity
  #timer: NodeJS.Timeout | undefined
  /** The console method that is currently writing to the streams. */
  #level: OutputLevel | undefined
  /** The unterminated last line of each stream. */
  readonly #open = { stdout: '', stderr: '' }

  constructor(parts: TaskConsoleParts) {
    this.#parts = parts
    this.#rate = this.#freshRate()
  }

  /** Redirects all output of this thread. Call it before any user function is deserialized. */
  install(): void {
    for (const name of ['stdout', 'stderr'] as const) {
      const stream = process[name]
      stream.write = (chunk: unknown, ...rest: unknown[]): boolean => {
        const encoding = typeof rest[0] === 'string' ? (rest[0] as BufferEncoding) : 'utf8'
        this.#write(
          name,
          typeof chunk === 'string' ? chunk : Buffer.from(chunk as Uint8Array).toString(encoding),
        )
        const done = rest.find(argument => typeof argument === 'function') as (() => void) | undefined
        if (done !== undefined) queueMicrotask(done)
        return true
      }
    }
    for (const method of METHODS) {
      const print = console[method].bind(console)
      console[method] = (...values: unknown[]): void => {
        const now = this.#parts.nowMs()
        // Formatting is expensive, so suppressed output is only counted.
        if (!this.#rate.pass(now)) this.#suppress(countLines(values))
        else {
          this.#level = method
          this.#isPaid = true
          try {
            print(...values)
          } finally {
            this.#level = undefined
            this.#isPaid = false
          }
        }
      }
    }
  }

  /** The first line of the current console call has already passed the rate limit. */
  #isPaid = false

  begin(): void {
    this.#rate = this.#freshRate()
    this.#open.stdout = ''
    this.#open.stderr = ''
  }

  /** Called as the engine checks for cancellation, to flush the output of a task that never yields to timers. */
  tick(): void {
    if (this.#lines.length > 0 && this.#parts.nowMs() - this.#postedMs >= TASK_OUTPUT.lingerMs) this.#post()
  }

  /** Flushes all output at the end of an attempt. */
  end(): void {
    for (const name of ['stdout', 'stderr'] as const) {
      if (this.#open[name] !== '') this.#write(name, '\n')
    }
    this.#gatherSuppressed()
    this.#post()
  }

  #write(name: 'stdout' | 'stderr', text: string): void {
    const lines = (this.#open[name] + text).split('\n')
    this.#open[name] = (lines.pop() ?? '').slice(0, TASK_OUTPUT.lineCharsMax + 1)
    for (const line of lines) this.#line(this.#level ?? name, line)
  }

  #line(level: OutputLevel, text: string): void {
    const now = this.#parts.nowMs()
    if (this.#isPaid) this.#isPaid = false
    else if (!this.#rate.pass(now)) {
      this.#suppress(1)
      return
    }
    this.#gatherSuppressed()
    this.#lines.push({ level, text: cut(text) })
    Atomics.add(this.#parts.counts, BUFFERED, 1)
    if (this.#lines.length >= TASK_OUTPUT.batchLines || now - this.#postedMs >= TASK_OUTPUT.lingerMs)
      this.#post()
    // The timer serves tasks that await. Busy loops flush through `tick`.
    else this.#timer ??= setTimeout(() => this.#post(), TASK_OUTPUT.lingerMs).unref()
  }

  #gatherSuppressed(): void {
    const suppressed = Atomics.exchange(this.#parts.counts, SUPPRESSED, 0)
    if (suppressed === 0) return
    this.#lines.push({ suppressed })
    Atomics.add(this.#parts.counts, BUFFERED, suppressed)
  }

  #suppress(lines: number): void {
    Atomics.add(this.#parts.counts, SUPPRESSED, lines)
  }

  #post(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#postedMs = this.#parts.nowMs()
    if (this.#lines.length === 0) return
    const lines = this.#lines
    this.#lines = []
    this.#parts.post(lines)
    Atomics.store(this.#parts.counts, BUFFERED, 0)
  }

  #freshRate(): RateLimit {
    const { taskBurst: burst, taskPerSecond: perSecond } = TASK_OUTPUT
    return new RateLimit({ burst, perSecond, nowMs: this.#parts.nowMs() })
  }
}

function countLines(values: readonly unknown[]): number {
  let lines = 1
  const isSimple = values.every(value => typeof value !== 'object' || value === null)
  const texts = isSimple ? values.map(String) : [formatWithOptions({}, ...values)]
  for (const text of texts)
    for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) lines += 1
  return lines
}

function cut(text: string): string {
  const { lineCharsMax } = TASK_OUTPUT
  return text.length <= lineCharsMax ? text : `${truncate(text, lineCharsMax)} (cut)`
}
