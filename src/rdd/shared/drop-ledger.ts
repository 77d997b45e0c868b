import { z } from 'zod'
import { counted } from '../../base/units.ts'
import { ShoalError, invariant } from '../../base/errors.ts'
import { EXAMPLES_MAX, type DropReport } from './drop-report.ts'
import { printable } from '../../base/printable.ts'

/** A record that `mode: 'dropMalformed'` has dropped. */
export interface MalformedRecord {
  /** The file that contains it. */
  path: string
  /** The line on which it begins, counted from 1 in the decompressed file. */
  line: number
  /** What is wrong with it. */
  reason: string
  /** The first 200 characters of the record. */
  text: string
}

/** The result of `rdd.badRecords()`: what `mode: 'dropMalformed'` and `ignoreCorruptFiles` skip. */
export interface BadRecords {
  /** The exact number of malformed records. Rows that were lost with corrupt files cannot be counted. */
  count: number
  /** The first 20 malformed records, in the order of the files and their lines. */
  examples: MalformedRecord[]
  /** All files that were skipped in whole or in part, each with the reason. */
  corruptFiles: { path: string; reason: string }[]
}

/** The range of one file in a partition. Unless it begins the file, it continues the range before it. */
export interface SourceRange {
  path: string
  beginsFile: boolean
}

const count = z.number().int().nonnegative()
const reports: z.ZodType<DropReport[]> = z.array(
  z.object({
    source: z.string(),
    partition: count,
    records: count,
    examples: z.array(z.object({ piece: count, line: count, reason: z.string(), text: z.string() })),
    corrupt: z.array(z.object({ piece: count, reason: z.string() })),
    lines: z.array(count),
  }),
)

/** @throws BAD_MESSAGE */
export function parseReports(sent: unknown): DropReport[] {
  const parsed = reports.safeParse(sent)
  if (parsed.success) return parsed.data
  throw new ShoalError('BAD_MESSAGE', { type: 'report of dropped records', reason: parsed.error.message })
}

type Example = DropReport['examples'][number] & { partition: number }

/**
 * `DropTracker`'s record of the malformed records and corrupt files that one source has skipped, by partition. A
 * source's files never change, so every read of a partition finds a prefix of the same faults. The ledger keeps the
 * longest, so it does not matter how often, or by which job, a partition is read.
 */
export class DropLedger {
  readonly #ranges: readonly (readonly SourceRange[])[]
  readonly #partitions = new Map<number, Pick<DropReport, 'records' | 'corrupt' | 'lines'>>()
  /** The first ones of the source, in order. */
  #examples: Example[] = []
  #count = 0

  /** @param ranges By partition. None for a partition that cannot drop anything. */
  constructor(ranges: readonly (readonly SourceRange[])[]) {
    this.#ranges = ranges
  }

  get count(): number {
    return this.#count
  }

  add({ partition, records, examples, corrupt, lines }: DropReport): void {
    const known = this.#partitions.get(partition) ?? { records: 0, corrupt: [], lines: [] }
    this.#partitions.set(partition, {
      records: Math.max(known.records, records),
      corrupt: corrupt.length > known.corrupt.length ? corrupt : known.corrupt,
      lines: lines.length > known.lines.length ? lines : known.lines,
    })
    if (records <= known.records) return
    this.#count += records - known.records
    this.#examples = [
      ...this.#examples.filter(example => example.partition < partition),
      ...examples.map(example => ({ ...example, partition })),
      ...this.#examples.filter(example => example.partition > partition),
    ].slice(0, EXAMPLES_MAX)
  }

  /** The partitions that no task has read to their end, ascending. */
  unread(): number[] {
    return [...this.#ranges.keys()].filter(
      partition => (this.#partitions.get(partition)?.lines.length ?? 0) < this.#ranges[partition]!.length,
    )
  }

  /** The partitions whose lines must be counted before all examples have a line number, ascending. */
  unreadAboveExamples(): number[] {
    const unread = this.#examples.flatMap(example => this.#linesAbove(example).unread)
    return [...new Set(unread)].sort((a, b) => a - b)
  }

  /** Leaves out the examples whose line is not known yet. */
  summary(): BadRecords {
    const examples = this.#examples.flatMap(example => {
      const { partition, piece, line, reason, text } = example
      const { lines, unread } = this.#linesAbove(example)
      return unread.length > 0
        ? []
        : [{ path: this.#pathOf(partition, piece), line: lines + line, reason, text }]
    })
    const corruptFiles = new Map<string, BadRecords['corruptFiles'][number]>()
    for (const partition of this.#ranges.keys()) {
      for (const { piece, reason } of this.#partitions.get(partition)?.corrupt ?? []) {
        const path = this.#pathOf(partition, piece)
        if (!corruptFiles.has(path)) corruptFiles.set(path, { path, reason })
      }
    }
    return { count: this.#count, examples, corruptFiles: [...corruptFiles.values()] }
  }

  assertInvariants(): void {
    const records = this.#partitions.values().reduce((sum, each) => sum + each.records, 0)
    invariant(records === this.#count, 'the count is that of all partitions')
    invariant(this.#examples.length === Math.min(records, EXAMPLES_MAX), 'the first records are examples')
  }

  #pathOf(partition: number, rangeIndex: number): string {
    return this.#ranges[partition]?.[rangeIndex]?.path ?? ''
  }

  /** Adds up the lines of the earlier ranges of the same file. */
  #linesAbove({ partition, piece }: Example): { lines: number; unread: number[] } {
    const above = { lines: 0, unread: new Array<number>() }
    while (this.#ranges[partition]?.[piece]?.beginsFile === false) {
      piece = piece > 0 ? piece - 1 : (this.#ranges[--partition]?.length ?? 0) - 1
      const lines = this.#partitions.get(partition)?.lines[piece]
      if (lines !== undefined) above.lines += lines
      else if (piece >= 0) above.unread.push(partition)
    }
    return above
  }
}

/** Records and files that a message shows. */
const SHOWN_MAX = 5

/** The warning about one source; undefined when it has dropped nothing. @param name Of the source. */
export function describeDrops(name: string, ledger: DropLedger): string | undefined {
  const { count, examples, corruptFiles } = ledger.summary()
  const least = ledger.unread().length > 0 ? 'at least ' : ''
  const clauses = [
    ...(count > 0 ? [`dropped ${least}${counted(count, 'malformed record')}`] : []),
    ...(corruptFiles.length > 0
      ? [`skipped all or part of ${least}${counted(corruptFiles.length, 'corrupt file')}`]
      : []),
  ]
  if (clauses.length === 0) return undefined
  return [
    `${name} ${clauses.join(' and ')}; badRecords() returns this as data:`,
    ...examples.slice(0, SHOWN_MAX).map(shown),
    ...corruptFiles.slice(0, SHOWN_MAX).map(({ path, reason }) => `  ${path}: ${reason}`),
  ].join('\n')
}

/** Shows no more examples than prove the excess, so that it does not matter how far other tasks had come. */
export function tooManyErrors(
  { name, path, maxErrors }: { name: string; path: string; maxErrors: number },
  ledger: DropLedger,
): ShoalError<'BAD_CONTENT'> {
  const examples = ledger.summary().examples.slice(0, Math.min(SHOWN_MAX, maxErrors + 1))
  const reason = [
    `${name} found more malformed records than { maxErrors: ${maxErrors} } allows:`,
    ...examples.map(shown),
  ].join('\n')
  return new ShoalError('BAD_CONTENT', { path, reason }, reason)
}

function shown({ path, line, reason, text }: MalformedRecord): string {
  return printable(`  ${path}, line ${line}: ${reason}: ${text}`)
}
