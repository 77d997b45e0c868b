import { badContent, optionNeeded } from '../../../../base/content/bad-content.ts'
import { isDropping } from '../bad-record-options.ts'
import type { CsvWarning } from './csv-warnings.ts'
import { FORMER_READING } from './csv-former.ts'
import { headOf, type CsvHead } from './csv-head.ts'
import { CsvInput, type RecordText } from './csv-input.ts'
import { isInferring, type CommonTypes, type CsvOptions, type PlannedCsvOptions } from './csv-options.ts'
import type { Evidence } from './csv-notation.ts'
import { CsvError, CsvParser, UnclosedQuote } from './csv-parser.ts'
import { CsvRecords, MULTI_LINE_CHARS_MAX, RecordCrossesRange, type CsvRecord } from './csv-records.ts'
import { CsvRows } from './csv-rows.ts'
import { isEmpty } from './csv-shape.ts'
import { isSavedFile } from './csv-structure.ts'
import { totalFault } from './csv-total.ts'
import type { FileInput, FileReader } from '../file-input.ts'
import { pathColumns } from '../folder-columns.ts'

/** The batch size in `dropMalformed` mode. */
const BATCH_ROWS = 2_048

const AMBIGUOUS: CsvWarning = [
  'csv quotes',
  'a quoted value spans lines that look like records, so its quotes may be mistakes. { multiLine: false } ends every ' +
    'record with its line, { multiLine: true } accepts the value',
]

/** The state for reading one range. */
interface Reading {
  input: FileInput
  text: CsvInput
  head: CsvHead
  maker: CsvRows
  /** The rows to skip at the end of this range. */
  footerRows: number
  /** Call it after the last record, and before its row is yielded if possible. @throws BAD_CONTENT for a row of totals */
  checkTotal: () => Promise<void>
}

/**
 * The reader behind `csv()`, which each task calls for its range of a file. The range must begin and end at record
 * boundaries. `CsvInput` supplies the text, `CsvParser` splits it into records, and `CsvRows` converts these to rows.
 */
export function csvReader(
  options: PlannedCsvOptions,
  types: CommonTypes = [],
  evidence: Evidence = {},
): FileReader {
  const common = { types, evidence }
  const { header = false, skip = 0, skipFooter = 0 } = options
  const isHeadNeeded = header || skip > 0 || isInferring(options) || typeof options.types === 'object'
  return async function* (input) {
    const text = new CsvInput(input, options)
    const head = isHeadNeeded ? await text.head(common) : headOf(input.path, '', false, options, common)
    head.columns.checkDeclared()
    const warn = ([topic, message]: CsvWarning): void => input.warn(topic, message)
    if (input.start === 0) head.warnings().forEach(warn)
    const { added, check } = pathColumns(input.path, options, head.names)
    check(name => head.names?.includes(name) === true)
    const maker = new CsvRows(head, options, added, warn, input.pruning?.fields)
    const isLast = input.end === input.sizeBytes && input.isTruncated !== true
    let mayHaveTotal = isLast && header && options.skipFooter === undefined && !isSavedFile(input.path)
    const checkTotal = async (): Promise<void> => {
      const fault =
        mayHaveTotal && (await totalFault(maker.last, () => text.wholeText(), head.syntax, head.lines))
      mayHaveTotal = false
      if (fault && options.infersForm !== true) warn(FORMER_READING)
      else if (fault)
        throw optionNeeded(input.path, `${fault}; { skipFooter: 1 } skips it, and { skipFooter: 0 } keeps it`)
    }
    const reading = { input, text, head, maker, footerRows: isLast ? skipFooter : 0, checkTotal }
    const isFooterWhole = yield* isDropping(options) ? wellFormedRows(reading, options) : allRows(reading)
    if (!isFooterWhole && input.start > 0)
      throw badContent(
        input.path,
        `the rows that { skipFooter } skips begin before its last partition: store it again with another partition size`,
      )
    await checkTotal()
    if (isLast) maker.end(input.start === 0)
  }
}

/** Fails at the first malformed record. @returns whether the range had the whole footer */
async function* allRows({
  input,
  text,
  head,
  maker,
  footerRows,
  checkTotal,
}: Reading): AsyncGenerator<unknown[], boolean, undefined> {
  const footer = footerRows > 0 ? new Footer<HeldRecord>(footerRows) : undefined
  for await (const source of text.recordTexts(head)) {
    const parser = new CsvParser(source.text, head.syntax)
    const rows: unknown[] = []
    /** The record that is being converted, if it was held back. */
    let held: HeldRecord | undefined
    const add = (values: string[]): void => {
      const row = maker.rowOf(values)
      if (row !== undefined) rows.push(row)
    }
    try {
      for (let values; (values = parser.next(maker.unreadAfter)) !== undefined;) {
        if (footer === undefined) add(values)
        else for (held of footer.push({ values, source, position: parser.recordStart })) add(held.values)
      }
    } catch (error) {
      if (!(error instanceof CsvError)) throw error
      if (error.position < 0)
        throw await text.malformed(held?.source ?? source, held?.position ?? parser.recordStart, error)
      const isBrokenOff = error instanceof UnclosedQuote && input.isTruncated === true
      if (!isBrokenOff) throw await text.malformed(source, error.position, error)
    }
    if (source.isLast === true) await checkTotal()
    yield rows
  }
  return footer?.isWhole ?? true
}

/** Drops and counts malformed records. @returns whether the range had the whole footer */
async function* wellFormedRows(
  reading: Reading,
  options: CsvOptions,
): AsyncGenerator<unknown[], boolean, undefined> {
  const { input, text, head, footerRows } = reading
  const width = head.names && head.names.length + head.skippedColumns
  const records = new CsvRecords(head.syntax, options, width, input.start === 0 ? head.lines : 0)
  const footer = footerRows > 0 ? new Footer<CsvRecord>(footerRows) : undefined
  const rows: unknown[] = []
  function* batches(some: Iterable<CsvRecord>): Generator<unknown[], void, undefined> {
    for (const record of some) {
      if (footer === undefined) addOrDrop(record, rows, reading)
      else for (const above of footer.push(record)) addOrDrop(above, rows, reading)
      if (rows.length >= BATCH_ROWS) yield rows.splice(0)
    }
  }
  for await (const source of text.recordTexts(head)) yield* batches(records.push(source.text))
  try {
    yield* batches(records.end(records.heldChars > 0 ? await text.following(MULTI_LINE_CHARS_MAX) : ''))
  } catch (error) {
    // The record is valid, so it must not be dropped.
    if (!(error instanceof RecordCrossesRange)) throw error
    throw text.openAtEnd('; { multiLine: false } ends every record with its line')
  }
  if (input.drops !== undefined) input.drops.lines = records.lines
  yield rows
  return footer?.isWhole ?? true
}

function addOrDrop(record: CsvRecord, rows: unknown[], { input, maker }: Reading): void {
  let { fault } = record
  if (record.isAmbiguous) input.warn(...AMBIGUOUS)
  try {
    const row = fault === undefined ? maker.rowOf(record.values) : undefined
    if (row !== undefined) rows.push(row)
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
    fault = error.message
  }
  if (fault === undefined) return
  input.drops?.dropRecord(record.line, fault, record.text.replace(/\r?\n$|\r$/, ''))
  maker.givesAdvice = input.drops?.wantsExample === true
}

interface HeldRecord {
  values: string[]
  source: RecordText
  position: number
}

/** Holds back the records that may be the last ones of a file. */
class Footer<Held extends { values: readonly string[] }> {
  readonly #rows: number
  /** Begins with a record that is not empty. */
  readonly #held: Held[] = []
  #heldRows = 0

  /** @param rows The footer's length, not counting empty rows. */
  constructor(rows: number) {
    this.#rows = rows
  }

  get isWhole(): boolean {
    return this.#heldRows === this.#rows
  }

  /** Returns the records that are now known to precede the footer. */
  push(record: Held): Held[] {
    if (isEmpty(record.values) && this.#heldRows === 0) return [record]
    this.#held.push(record)
    if (isEmpty(record.values) || ++this.#heldRows <= this.#rows) return []
    this.#heldRows--
    return this.#held.splice(
      0,
      this.#held.findIndex(({ values }, at) => at > 0 && !isEmpty(values)),
    )
  }
}
