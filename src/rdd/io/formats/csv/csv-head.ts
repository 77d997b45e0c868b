import { optionNeeded } from '../../../../base/content/bad-content.ts'
import { isDropping } from '../bad-record-options.ts'
import { CsvColumns } from './csv-columns.ts'
import { FORMER_READING, formerLayout } from './csv-former.ts'
import { caseWarnings, spelt, type CsvWarning } from './csv-warnings.ts'
import { isInferring, type CommonSchema, type CsvOptions, type PlannedCsvOptions } from './csv-options.ts'
import { CsvError, CsvParser, type CsvSyntax } from './csv-parser.ts'
import { CsvRecords } from './csv-records.ts'
import { isEmpty, lineCount, offsetAfterLines } from './csv-shape.ts'
import { doubtText, inferStructure, isSavedFile, type CsvStructure } from './csv-structure.ts'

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
  /** The options of these names, or what the file suggests without them. */
  trim: boolean
  skipEmpty: boolean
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
 * @throws CsvError, and BAD_CONTENT for a file with two readings
 */
export function headOf(
  path: string,
  text: string,
  isAll: boolean,
  given: PlannedCsvOptions,
  common: CommonSchema,
): CsvHead {
  const { header = false, quote = '"', escape = quote, infersForm = false } = given
  const isSaved = isSavedFile(path)
  const inferred = header ? structureOf(path, text, given) : undefined
  const structure = infersForm ? inferred : undefined
  const former = infersForm ? undefined : inferred && formerLayout(text, given, inferred)
  if (structure?.doubt !== undefined) throw optionNeeded(path, doubtText(structure.doubt, spelt))
  const { trim = structure?.isPadded ?? false, skipEmpty = structure !== undefined && !isSaved } = given
  const options = { ...given, trim, skipEmpty }
  const delimiter = structure?.syntax.delimiter ?? former?.delimiter ?? given.delimiter ?? ','
  // A query saves the NULL of its only column as an empty line.
  const keepsEmptyLines = isSaved && structure?.width === 1
  const syntax = { delimiter, quote, escape, isPadded: trim && infersForm, keepsEmptyLines }
  const parser = new CsvParser(
    text,
    syntax,
    offsetAfterLines(text, structure?.skip ?? former?.skip ?? given.skip ?? 0),
  )
  const trimsNames = given.trim ?? (infersForm && !isSaved)
  const written = header ? (nextRecord(parser, { trim: trimsNames, skipEmpty }) ?? []) : undefined
  const dataStart = Math.min(parser.position, text.length)
  // The last line may lack a line break.
  const lines = lineCount(text, dataStart) + (dataStart > 0 && !/[\r\n]/.test(text[dataStart - 1]!) ? 1 : 0)
  const records = isDropping(options)
    ? wellFormedSample(text.slice(dataStart), syntax, written ?? options.columns, isAll, options)
    : sampleOf(parser, isAll, options)
  const skippedColumns = written !== undefined && skipEmpty ? unusedColumns(written, records) : 0
  const names =
    written === undefined ? options.columns : uniqueNames(written.slice(0, written.length - skippedColumns))
  const columns = new CsvColumns({ path, names, delimiter, records }, given, common)
  const warnings = (): CsvWarning[] =>
    former?.isUntidy === true
      ? [FORMER_READING]
      : [...caseWarnings(written ?? [], options), ...columns.warnings()]
  return { syntax, lines, names, skippedColumns, columns, trim, skipEmpty, warnings }
}

function structureOf(path: string, text: string, options: CsvOptions): CsvStructure {
  const { delimiter, quote = '"', escape, skip, multiLine } = options
  const trustsQuotes = options.quote !== undefined || multiLine !== undefined || isDropping(options)
  const given = { delimiter, quote, escape, skip, header: true, trustsQuotes, isSaved: isSavedFile(path) }
  return inferStructure(text, given)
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
