import { paddingWarning, shown, type CsvWarning } from './csv-warnings.ts'
import type { CsvOptions } from './csv-options.ts'
import { CsvError, CsvParser, type CsvSyntax } from './csv-parser.ts'

/** Warnings about the layout around a table: titles, totals, empty rows and padding. */

type Values = readonly string[]

const USUAL_DELIMITERS = [',', '\t', ';', '|'] as const
/** The number of records searched for a header. */
const RECORDS_MAX = 30
const NUMERIC = /^\s*[-(]?\p{Sc}?\d[\d.,:/ -]*$/u

export function isEmpty(values: Values): boolean {
  return values.every(value => value === '' || value.trim() === '')
}

export function totalWarning(values: Values): CsvWarning {
  const text = `its last row, ${shown(values.find(value => value !== '') ?? '')}, looks like a total`
  return ['csv total', `${text}. { skipFooter: 1 } skips it, { skipFooter: 0 } keeps it`]
}

export function emptyWarning(finding: string): CsvWarning {
  return [
    'csv empty',
    `${finding}. { skipEmpty: true } skips such rows and columns, { skipEmpty: false } keeps them`,
  ]
}

/** Warnings about the names in a header. */
export function headerWarnings(names: Values, { trim, types }: CsvOptions): CsvWarning[] {
  const padded = trim === undefined ? names.find(name => name.trim() !== name) : undefined
  if (padded !== undefined)
    return [paddingWarning(`the header has spaces around names, as in ${shown(padded)}`)]
  const typed = typeof types === 'object' && !Array.isArray(types) ? Object.keys(types) : []
  return typed.flatMap((name): CsvWarning[] => {
    const alike = names.includes(name)
      ? undefined
      : names.find(each => each.toLowerCase() === name.toLowerCase())
    if (alike === undefined) return []
    return [
      [
        `csv column ${name}`,
        `{ types } names the column ${shown(name)}, but the header spells it ${shown(alike)}`,
      ],
    ]
  })
}

/**
 * Looks for a table that begins further down or has another delimiter.
 * @param text Begins with the record that is taken for the header.
 * @param linesBefore The lines of the file above `text`.
 */
export function shapeAdvice(
  text: string,
  syntax: CsvSyntax,
  options: CsvOptions,
  linesBefore: number,
): string | undefined {
  const width = filled(firstRecords(text, syntax, 1)[0]?.values ?? [])
  const others =
    options.delimiter === undefined ? USUAL_DELIMITERS.filter(each => each !== syntax.delimiter) : []
  for (const delimiter of [syntax.delimiter, ...others.filter(each => text.includes(each))]) {
    const records = firstRecords(text, { ...syntax, delimiter }, RECORDS_MAX)
    const at = headerIndex(records.map(({ values }) => values))
    const header = records[at]
    if (header === undefined || filled(header.values) <= width) continue
    const isOther = delimiter !== syntax.delimiter
    if (at === 0 && isOther)
      return `its values seem to be separated by ${shown(delimiter)}. Name the delimiter, as in { delimiter: ${shown(delimiter)} }`
    if (at === 0 || options.skip !== undefined) continue
    const skip = linesBefore + lineCount(text, header.position)
    return (
      `line ${skip + 1} looks like the header, with a title above it. { skip: ${skip} } skips the title, ` +
      `{ skip: ${linesBefore} } reads line ${linesBefore + 1} as the header`
    )
  }
  return undefined
}

/** The first record that looks like a header above records of its length; -1 if there is none. */
function headerIndex(records: readonly Values[]): number {
  const most = Math.max(...records.map(filled))
  const at = records.findIndex(values => filled(values) === most)
  const [header, next] = [records[at], records[at + 1]]
  if (header === undefined || most < 2 || next?.length !== header.length) return -1
  if (at === 0) return records.every(values => values.length === header.length || isEmpty(values)) ? 0 : -1
  if (NUMERIC.test(header[0]!)) return -1
  const above = Math.max(...records.slice(0, at).map(filled))
  const hasNumbersBelow = header.some(
    (name, i) => /^\D/.test(name) && !NUMERIC.test(name) && NUMERIC.test(next[i]!),
  )
  return (hasNumbersBelow && above < most - 1) || (above <= most / 2 && (most > 2 || hasNumbersBelow))
    ? at
    : -1
}

function filled(values: Values): number {
  return values.filter(value => value.trim() !== '').length
}

/** Returns records with their offsets, up to the first syntax error. */
function firstRecords(
  text: string,
  syntax: CsvSyntax,
  count: number,
): { values: Values; position: number }[] {
  const parser = new CsvParser(text, syntax)
  const records = []
  try {
    for (let values; records.length < count && (values = parser.next()) !== undefined;)
      records.push({ values, position: parser.recordStart })
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
  }
  return records
}

/** Counts the line breaks before a position. */
export function lineCount(text: string, position: number): number {
  return text.slice(0, position).match(/\r\n|\n|\r/g)?.length ?? 0
}
