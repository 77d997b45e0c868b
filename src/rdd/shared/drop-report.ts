import { ShoalError } from '../../base/errors.ts'
import { truncate } from '../../base/printable.ts'
import { retainedString } from '../../rows/values/retained-string.ts'

/** What a task reports about the malformed records and corrupt files in one partition of a source. */

/** The id among a task's accumulator updates under which it sends its `DropReport`s. */
export const DROPS_ID = 'drops'

/** Malformed records of a source that are retained as examples. */
export const EXAMPLES_MAX = 20
/** Characters of an example's text and reason: a report must fit into the error of a task. */
const CHARS_MAX = { text: 200, reason: 400 } as const

/** Marks a source that may leave data out. Its tasks report every partition, also those without a fault. */
export interface Tolerance {
  /** Malformed records in the whole source. @default any number */
  maxErrors?: number
  ignoresCorruptFiles?: true
}

/** A partition reads one or more ranges of files (`SourceRange`). The field `piece` is the index of such a range. */
export interface DropReport {
  /** The fingerprint of the source's node. */
  source: string
  partition: number
  records: number
  /** `line` counts from 1 in its range: a task does not know how many lines precede it. */
  examples: { piece: number; line: number; reason: string; text: string }[]
  corrupt: { piece: number; reason: string }[]
  /** The number of lines of each range that was read to its end. */
  lines: number[]
}

export function emptyReport(source: string, partition: number): DropReport {
  return { source, partition, records: 0, examples: [], corrupt: [], lines: [] }
}

/** Adds the findings in one range to the report of its partition. */
export class RangeDrops {
  readonly #report: DropReport
  readonly #tolerance: Tolerance
  readonly #rangeIndex: number
  readonly #path: string
  #isCorrupt = false
  /** The lines of the range that its reader has passed. */
  lines = 0

  constructor(report: DropReport, tolerance: Tolerance, rangeIndex: number, path: string) {
    this.#report = report
    this.#tolerance = tolerance
    this.#rangeIndex = rangeIndex
    this.#path = path
  }

  get ignoresCorruptFiles(): boolean {
    return this.#tolerance.ignoresCorruptFiles === true
  }

  get wantsExample(): boolean {
    return this.#report.examples.length < EXAMPLES_MAX
  }

  /** @throws BAD_CONTENT with the report, when this partition alone exceeds `maxErrors` */
  dropRecord(line: number, reason: string, text: string): void {
    const report = this.#report
    if (this.wantsExample)
      report.examples.push({
        piece: this.#rangeIndex,
        line,
        reason: retainedString(truncate(reason, CHARS_MAX.reason)),
        text: retainedString(truncate(text, CHARS_MAX.text)),
      })
    const { maxErrors = Infinity } = this.#tolerance
    if (++report.records <= maxErrors) return
    const excess = `it has more malformed records than { maxErrors: ${maxErrors} } allows`
    const details = { path: this.#path, reason: excess, dropped: { ...report, corrupt: [] } }
    throw new ShoalError('BAD_CONTENT', details, `${this.#path}: ${excess}`)
  }

  /** Only the first damage of a range is reported. */
  skipCorrupt(reason: string): void {
    if (!this.#isCorrupt)
      this.#report.corrupt.push({
        piece: this.#rangeIndex,
        reason: retainedString(truncate(reason, CHARS_MAX.reason)),
      })
    this.#isCorrupt = true
  }

  /** The range was read to its end. The ranges of a partition end in order. */
  end(): void {
    this.#report.lines.push(this.lines)
  }
}
