import { folded } from '../../duckdb/sql-text.ts'
import type { Cell, ValueKind } from './cells.ts'
import type { SheetReport } from './sheet-table.ts'
import type { WorkbookOptions } from './workbook-options.ts'

/** A column has the first type that holds all of its kinds of values exactly. */
const TYPES: readonly [string, ValueKind[]][] = [
  ['VARCHAR', ['text']],
  ['BOOLEAN', ['boolean']],
  ['BIGINT', ['whole', 'long']],
  ['DOUBLE', ['whole', 'double']],
  ['DATE', ['date']],
  ['TIMESTAMP', ['date', 'timestamp']],
  ['TIME', ['time']],
  ['INTERVAL', ['time', 'duration']],
]

const KIND_NAMES: Record<ValueKind, string> = {
  text: 'text',
  boolean: 'a boolean',
  whole: 'a number',
  long: 'a whole number beyond 2^53',
  huge: 'a whole number beyond BIGINT',
  double: 'a number',
  date: 'a date',
  timestamp: 'a date',
  time: 'a time',
  duration: 'a duration',
  'negative duration': 'a negative duration',
}

/** One column in all workbooks of a table. */
export class ColumnValues {
  readonly #name: string
  readonly #options: WorkbookOptions
  /** Where each kind first occurs. */
  readonly #kinds = new Map<ValueKind, { path: string; place: string }>()

  constructor(name: string, options: WorkbookOptions) {
    this.#name = name
    this.#options = options
  }

  /** Records a cell. @returns its value as text @throws BAD_CONTENT if the workbook lacks the value */
  add({ kind, text, caveat }: Cell, path: string, place: () => string, report: SheetReport): string | null {
    const { isAllText, ignoresErrors } = this.#options
    const finding = (what: string): string => `column "${this.#name}" has ${what} (first in ${place()})`
    const refuse = (what: string, remedy: string, readAs: string): void => {
      if (!ignoresErrors)
        throw report.refusal(
          `${finding(what)}; ${remedy}, or read them as ${readAs} with ignore_errors = true`,
        )
    }
    const recompute = 'recalculate and save the workbook in a spreadsheet program'
    if (kind === 'uncomputed') {
      refuse('formulas without a stored result', recompute, 'NULL')
      return null
    }
    if (kind === 'error') {
      if (isAllText) return text
      refuse(`errors such as ${text}`, 'keep their text with all_varchar = true', 'NULL')
      return null
    }
    if (caveat === 'placeholder') refuse('formulas with the placeholder 0 for a result', recompute, '0')
    if (caveat === 'rounded')
      refuse(
        `numbers such as ${text} that the workbook has stored without their last digits`,
        'store ids as text',
        'they are',
      )
    if (caveat === 'no date' && !ignoresErrors)
      report.warn(
        `no date ${folded(this.#name)}`,
        `${finding(`numbers such as ${text} that have a date format but are not dates, and stay numbers`)}; ` +
          'correct them, or accept that with ignore_errors = true',
      )
    if (!this.#kinds.has(kind)) this.#kinds.set(kind, { path, place: place() })
    return text
  }

  /** The type of all values, with a warning if only text holds them. */
  type(): { type: string; warning?: string } {
    if (this.#options.isAllText) return { type: 'VARCHAR' }
    const kinds = [...this.#kinds.keys()]
    const fitting = TYPES.find(([, held]) => kinds.every(kind => held.includes(kind)))
    if (fitting !== undefined) return { type: fitting[0] }
    const [first] = this.#kinds.values()
    const examples = [...this.#kinds].map(
      ([kind, { path, place }]) =>
        `${KIND_NAMES[kind]} in ${place}${path === first!.path ? '' : ` of ${path}`}`,
    )
    return {
      type: 'VARCHAR',
      warning: `${first!.path}: column "${this.#name}" has ${examples.join(' and ')}, so it is read as VARCHAR; convert it with try_cast, and confirm that with all_varchar = true`,
    }
  }
}
