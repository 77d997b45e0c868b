import { isDropping } from '../bad-record-options.ts'
import { CsvColumns } from './csv-columns.ts'
import type { CsvWarning } from './csv-warnings.ts'
import { isInferring, type CommonTypes, type CsvOptions } from './csv-options.ts'
import { CsvError, CsvParser, type CsvSyntax } from './csv-parser.ts'
import { CsvRecords } from './csv-records.ts'
import { emptyWarning, headerWarnings, isEmpty, lineCount, shapeAdvice } from './csv-shape.ts'

/** The dialect and schema derived from the start of a file. Every task derives the same. */
export interface CsvHead {
  syntax: CsvSyntax
  /** The lines above the first row: skipped ones and the header. */
  lines: number
  /** Undefined where rows are arrays. */
  names: readonly string[] | undefined
  /** The number of trailing columns that are skipped, because they have neither a name nor values. */
  skippedColumns: number
  columns: CsvColumns
  /** Suggests options that fit the file better. */
  shapeAdvice(): string | undefined
  warnings(): CsvWarning[]
}

/** The number of records needed to check the header when types are not inferred. */
const CHECKED_RECORDS = 100

/** Renames duplicate and empty column names, so that no column is lost. */
export function uniqueNames(given: readonly string[]): string[] {
  // Assigning this property would set the prototype.
  const taken = new Set(['__proto__'])
  const all = new Set(given)
  /** The next suffix for each name, which avoids quadratic time with thousands of duplicates. */
  const counted = new Map<string, number>()
  return given.map((name, index) => {
    const wanted = name === '' ? `column_${index + 1}` : name
    let unique = wanted
    let n = counted.get(wanted) ?? 2
    for (; taken.has(unique) || (unique !== name && all.has(unique)); n++) unique = `${wanted}_${n}`
    counted.set(wanted, n)
    taken.add(unique)
    return unique
  })
}

/**
 * @param text The first records of a file.
 * @param isAll The text is the whole file.
 * @throws CsvError
 */
export function headOf(text: string, isAll: boolean, options: CsvOptions, common: CommonTypes): CsvHead {
  const { header = false, skip = 0, quote = '"', escape = quote } = options
  // Excel takes the delimiter from such a first line.
  const declared = header ? /^"?sep=([^\w\r\n"])"?[,;\t]*(?:\r|\n|$)/i.exec(text)?.[1] : undefined
  const skipped = Math.max(skip, declared === undefined ? 0 : 1)
  const start = offsetAfterLines(text, skipped)
  const body = text.slice(start)
  const delimiter = options.delimiter ?? declared ?? (header ? delimiterOf(body) : ',')
  const syntax = { delimiter, quote, escape }
  const parser = new CsvParser(text, syntax, start)
  const advice = (): string | undefined => (header ? shapeAdvice(body, syntax, options, skipped) : undefined)
  const given = header ? (nextRecord(parser, options) ?? []) : undefined
  const dataStart = Math.min(parser.position, text.length)
  // The last line may lack a line break.
  const lines = lineCount(text, dataStart) + (dataStart > 0 && !/[\r\n]/.test(text[dataStart - 1]!) ? 1 : 0)
  const records = isDropping(options)
    ? wellFormedSample(text.slice(dataStart), syntax, given ?? options.columns, isAll, options)
    : sampleOf(parser, isAll, options)
  const unused = given === undefined ? 0 : unusedColumns(given, records)
  const skippedColumns = options.skipEmpty === true ? unused : 0
  const names =
    given === undefined ? options.columns : uniqueNames(given.slice(0, given.length - skippedColumns))
  const columns = new CsvColumns({ names, delimiter, records }, options, common)
  const warnings = (): CsvWarning[] => {
    const shape = advice()
    // With a wrong header, other warnings would be noise.
    if (shape !== undefined) return [['csv shape', shape]]
    const found = [...headerWarnings(given ?? [], options), ...columns.warnings()]
    if (unused > 0 && options.skipEmpty === undefined)
      found.push(
        emptyWarning(`its lines end with a delimiter, which makes the empty column "${names!.at(-1)}"`),
      )
    return found
  }
  return { syntax, lines, names, skippedColumns, columns, shapeAdvice: advice, warnings }
}

/** The offset after the first `lines` lines. */
export function offsetAfterLines(text: string, lines: number): number {
  const lineEnd = /\r\n|\n|\r/g
  for (let line = 0; line < lines; line++) if (!lineEnd.test(text)) return text.length
  return lineEnd.lastIndex
}

/** Excel uses semicolons in locales with decimal commas, and tabs in its text export. */
function delimiterOf(text: string): string {
  const firstLine = /^[\r\n]*((?:"(?:[^"]|"")*"|[^\r\n"]|")*)/.exec(text)?.[1] ?? ''
  const outsideQuotes = firstLine.replaceAll(/"(?:[^"]|"")*"/g, '')
  return [',', '\t', ';'].find(each => outsideQuotes.includes(each)) ?? ','
}

function nextRecord(parser: CsvParser, { trim, skipEmpty }: CsvOptions): string[] | undefined {
  let values = parser.next()
  if (skipEmpty === true) while (values !== undefined && isEmpty(values)) values = parser.next()
  return trim === true ? values?.map(value => value.trim()) : values
}

function sampleOf(parser: CsvParser, isAll: boolean, options: CsvOptions): string[][] {
  const records: string[][] = []
  const count = isInferring(options) ? Infinity : CHECKED_RECORDS
  try {
    for (let values; (values = nextRecord(parser, options)) !== undefined;) {
      // If the parser's own arrays lived this long, V8 would allocate all later ones in its old generation.
      if (records.push(values.slice()) === count) return records
    }
  } catch (error) {
    // The task that reads this record reports it.
    if (!(error instanceof CsvError)) throw error
    return records
  }
  return isAll ? withoutFooter(records, options) : records
}

/** The sample without malformed records, whose shifted values would make every column text. */
function wellFormedSample(
  text: string,
  syntax: CsvSyntax,
  names: readonly string[] | undefined,
  isAll: boolean,
  options: CsvOptions,
): string[][] {
  const { trim, skipEmpty } = options
  const count = isInferring(options) ? Infinity : CHECKED_RECORDS
  const records: string[][] = []
  const faulty = new Set<string[]>()
  for (const { values, fault } of CsvRecords.of(text, syntax, options, names?.length)) {
    if (skipEmpty === true && isEmpty(values)) continue
    const record = trim === true ? values.map(value => value.trim()) : values.slice()
    if (fault !== undefined || !hasColumns(record, names, options)) faulty.add(record)
    if (records.push(record) === count) break
  }
  const rows = isAll && records.length < count ? withoutFooter(records, options) : records
  return rows.filter(record => !faulty.has(record))
}

function hasColumns(
  values: readonly string[],
  names: readonly string[] | undefined,
  { skipEmpty }: CsvOptions,
): boolean {
  if (names === undefined || values.length === names.length) return true
  return skipEmpty === true && isEmpty(values.slice(names.length)) && isEmpty(names.slice(values.length))
}

function withoutFooter(records: string[][], { skipFooter = 0 }: CsvOptions): string[][] {
  for (let left = skipFooter; left > 0 && records.length > 0;) if (!isEmpty(records.pop()!)) left--
  return records
}

/** Counts the last columns that have neither a name nor a value. */
function unusedColumns(header: readonly string[], records: readonly (readonly string[])[]): number {
  const isUsed = (name: string, i: number): boolean =>
    name !== '' || records.some(values => (values[i] ?? '') !== '')
  const last = header.findLastIndex(isUsed)
  return last < 0 ? 0 : header.length - 1 - last
}
