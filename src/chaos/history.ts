import { closeSync, openSync, writeSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { z } from 'zod'
import { messageOf } from '../base/caught-value.ts'
import { parseJson, ShoalError } from '../base/index.ts'
import { operationSchema, type Operation, type Outcome } from './operation.ts'

/** The checker could not handle more in memory. */
export const HISTORY_OPERATIONS_MAX = 1_000_000

export interface RecorderOptions {
  /** A monotonic clock. @default the process's, from 0 at construction */
  nowNs?: () => number
  /** A file to overwrite with one line per operation, written as each ends. */
  file?: string
}

/** An operation in flight. End it once; one that never ends has an unknown outcome. */
export interface OpenOperation {
  end(output: NonNullable<Outcome>): void
  /** It may have happened, or may yet. */
  unknown(): void
}

/** Records each client's calls and results with their times, as input for the checker. */
export class HistoryRecorder implements Disposable {
  readonly #nowNs: () => number
  readonly #operations: Operation[] = []
  readonly #open = new Set<Operation>()
  #file: number | undefined

  /** @throws LOCAL_FILE when the file cannot be written. */
  constructor(options: RecorderOptions = {}) {
    const startNs = process.hrtime.bigint()
    this.#nowNs = options.nowNs ?? (() => Number(process.hrtime.bigint() - startNs))
    this.#file = options.file === undefined ? undefined : opened(options.file)
  }

  /** @throws BUSY when there are HISTORY_OPERATIONS_MAX already. */
  begin(process: string, op: string, key: string, input: Operation['input'] = null): OpenOperation {
    if (this.#operations.length + this.#open.size >= HISTORY_OPERATIONS_MAX) {
      const limit = HISTORY_OPERATIONS_MAX
      throw new ShoalError('BUSY', { what: 'history', limit }, `a history has at most ${limit} operations`)
    }
    const operation: Operation = { process, op, key, input, output: null, call: this.#nowNs(), return: null }
    this.#open.add(operation)
    return {
      end: output => this.#record(operation, { output, return: this.#nowNs() }),
      unknown: () => this.#record(operation, {}),
    }
  }

  /** In order of completion. Operations in flight come last, with unknown outcomes. */
  operations(): Operation[] {
    return [...this.#operations, ...this.#open]
  }

  /** Records the operations in flight as unknown, and ignores their later results. */
  [Symbol.dispose](): void {
    for (const operation of this.#open) this.#record(operation, {})
    if (this.#file !== undefined) closeSync(this.#file)
    this.#file = undefined
  }

  #record(operation: Operation, ended: Partial<Operation>): void {
    if (!this.#open.delete(operation)) return
    const whole = { ...operation, ...ended }
    this.#operations.push(whole)
    // Written synchronously, so that the history survives a crash of this process.
    if (this.#file !== undefined) writeSync(this.#file, lineOf(whole))
  }
}

/** One operation as a line of JSON. */
function lineOf({ process, op, key, input, output, call, return: returned }: Operation): string {
  return `${JSON.stringify({ process, op, key, input, output, call, return: returned })}\n`
}

/**
 * Reads a history from JSON lines.
 * @throws LOCAL_FILE if it cannot be read, BAD_MESSAGE for an invalid line, TOO_LARGE
 */
export async function readHistory(path: string): Promise<Operation[]> {
  await using file = await open(path).catch((error: unknown) => {
    throw localFile(path, error)
  })
  const operations: Operation[] = []
  let number = 0
  for await (const line of file.readLines()) {
    number++
    if (line.trim() === '') continue
    operations.push(operationOf(line, `${path}:${number}`))
    if (operations.length > HISTORY_OPERATIONS_MAX) {
      const limit = HISTORY_OPERATIONS_MAX
      throw new ShoalError(
        'TOO_LARGE',
        { what: path, bytes: operations.length, limitBytes: limit },
        `${path} has more than ${limit} operations: check it in pieces, keys by keys`,
      )
    }
  }
  return operations
}

function operationOf(line: string, place: string): Operation {
  const parsed = operationSchema.safeParse(parseJson(line))
  if (parsed.success) return parsed.data
  const reason = z.prettifyError(parsed.error)
  throw new ShoalError(
    'BAD_MESSAGE',
    { type: place, reason },
    `${place} is not an operation of a history: ${reason}`,
  )
}

function opened(path: string): number {
  try {
    return openSync(path, 'w', 0o600)
  } catch (error) {
    throw localFile(path, error)
  }
}

function localFile(path: string, cause: unknown): ShoalError {
  const reason = messageOf(cause)
  return new ShoalError('LOCAL_FILE', { path, reason }, `history ${path}: ${reason}`, { cause })
}
