import { ShoalError } from '../../base/errors.ts'
import { printable, truncate } from '../../base/printable.ts'
import type { StatementReport } from './query-engine.ts'

/** With these limits, the list survives the truncation of errors between processes. */
const LISTED_MAX = 10
const ITEM_CHARS_MAX = 300
const CAUSE_CHARS_MAX = 4_000

/** By the result that `execute` has returned. */
const progressOf = new WeakMap<object, ScriptProgress>()

/** The statements of a script that have run. Each commits on its own, so an error must say what a retry would repeat. */
export class ScriptProgress {
  #statements = 0
  #completed = 0
  #effects = 0
  #lastEffect = 0
  readonly #listed: string[] = []

  onStart(statements: number): void {
    this.#statements = statements
  }

  onResult(report: StatementReport): void {
    this.#completed++
    if (!mayHaveChanged(report)) return
    this.#lastEffect = this.#completed
    if (++this.#effects > LISTED_MAX) return
    this.#listed.push(`statement ${this.#completed}: ${printable(truncate(report.message, ITEM_CHARS_MAX))}`)
  }

  /** Lets `withEarlierEffects` find this by the script's result. */
  attachTo(result: object): void {
    progressOf.set(result, this)
  }

  /** A copy of the error that lists the statements that took effect, if there are any. */
  explain(error: unknown): unknown {
    if (!(error instanceof ShoalError) || this.#statements < 2 || this.#effects === 0) return error
    const omitted = this.#effects - this.#listed.length
    const lines = [
      ...this.#listed,
      ...(omitted > 0 ? [`and ${omitted} more, up to statement ${this.#lastEffect}`] : []),
    ]
    const heading = 'Before this error, these statements took effect, and they are not undone:'
    const message = `${truncate(error.message, CAUSE_CHARS_MAX)}\n${[heading, ...lines].join('\n  ')}`
    return new ShoalError(
      error.code,
      error.details,
      message,
      error.cause === undefined ? {} : { cause: error.cause },
    )
  }
}

/** For an error in reading the rows of a script's last query, which happens after `execute` has returned `result`. */
export function withEarlierEffects(error: unknown, result: object | undefined): unknown {
  return (result && progressOf.get(result)?.explain(error)) ?? error
}

function mayHaveChanged({ command, path, skipped }: StatementReport): boolean {
  if (command === 'DROP TABLE' || command === 'DROP VIEW') return path !== undefined
  return command !== 'SELECT' && command !== 'EXPLAIN' && skipped !== true
}
