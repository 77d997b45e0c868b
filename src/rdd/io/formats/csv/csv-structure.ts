import { halfNamedVerdict, hasOnlyNames, headerVerdict, kindOf, provesHeader } from './csv-header.ts'
import type { Cells, HeaderVerdict } from './csv-header.ts'
import type { CsvSyntax } from './csv-parser.ts'
import { CsvRecords } from './csv-records.ts'
import { isEmpty, offsetAfterLines } from './csv-shape.ts'

/** Finds the table in the first lines of a CSV file: its delimiter, title and header. `csv()` and SQL both read by the result. */

/** What the options of a reader say about a file. The rest is inferred. */
export interface GivenStructure {
  delimiter?: string | undefined
  quote?: string | undefined
  escape?: string | undefined
  /** Lines that begin with it are no records. */
  comment?: string | undefined
  skip?: number | undefined
  header?: boolean | undefined
  /** The names that the user has given all columns. */
  names?: Cells | undefined
  /** The user has said how to read a quote that spans lines. */
  trustsQuotes: boolean
  /** See `isSavedFile`. */
  isSaved: boolean
}

/** Where a file has its table, and how that is written. */
export interface CsvStructure {
  syntax: CsvSyntax
  /** The lines above the header, or above the first record if there is none. */
  skip: number
  header: HeaderVerdict
  /** The lines above the first record. */
  headLines: number
  /** The number of values in the first line, and how many of the last have neither a name nor values below. */
  width: number
  unusedColumns: number
  /** Some lines end with a delimiter that no column follows. */
  endsWithDelimiters: boolean
  /** Spaces follow the delimiters. */
  isPadded: boolean
  /** Set if the file has two readings with different rows. */
  doubt: Doubt | undefined
}

/** Why a file cannot be read without an option. All readers have the options of the remedies. */
export interface Doubt {
  problem: string
  remedies: [
    options: { skip?: number; delimiter?: string; quote?: string; header?: boolean },
    effect: string,
  ][]
}

interface Row {
  values: readonly string[]
  cells: Cells
  /** The numbers of its first line, and of the line after it. */
  line: number
  nextLine: number
  text: string
  isMalformed: boolean
}

/** The file as one delimiter divides it. */
interface Division {
  syntax: CsvSyntax
  /** From the header on. */
  rows: Row[]
  titleRows: number
  /** What the first line of the title may as well be: the header of this table, or that of a single column. */
  rival?: 'header' | 'column' | undefined
}

/** The number of records that are examined. */
export const STRUCTURE_RECORDS = 100
const TITLE_ROWS_MAX = 30
/** Of two that fit equally, the comma is more likely to be part of a value. */
export const DELIMITERS = ['\t', ';', ',', '|']
/** Excel takes the delimiter from a first line such as `sep=;`. */
export const DELIMITER_LINE = /^"?sep=([^\w\r\n"])"?[,;\t]*(?:\r|\n|$)/i

const HEADER_DOUBT: Doubt = {
  problem: 'its first line is either a header that lacks names, or a record that lacks values',
  remedies: [
    [{ header: true }, 'reads it as the header'],
    [{ header: false }, 'as a record'],
  ],
}

/** Whether a job of Shoal or Spark has written the file. It has no title, padding or total, and its empty rows are data. */
export function isSavedFile(path: string): boolean {
  return /(?:^|\/)part-\d{5}[^/]*$/.test(path)
}

/** @param text The first lines of a file. */
export function inferStructure(text: string, given: GivenStructure): CsvStructure {
  const named = given.isSaved ? undefined : DELIMITER_LINE.exec(text)?.[1]
  const above = Math.max(given.skip ?? 0, named === undefined ? 0 : 1)
  const body = text.slice(offsetAfterLines(text, above))
  const fixed = given.delimiter ?? named
  const divided = (delimiter: string, quote = given.quote ?? '"'): Division =>
    divide(body, { delimiter, quote, escape: given.escape || quote }, given)
  const candidates = given.names?.length === 1 ? [] : DELIMITERS.filter(each => body.includes(each))
  // A query saves a name such as (a || b) without quotes, and a quoted name may hold any delimiter.
  const isLikely = ({ rows, syntax }: Division): boolean =>
    !given.isSaved ||
    syntax.delimiter === ',' ||
    (fittingShare(rows) > 0.5 && !rows.slice(0, 1).some(hasStrayQuote))
  const best =
    fixed === undefined ? likeliest(candidates.map(each => divided(each)).filter(isLikely)) : divided(fixed)
  const plain = best ?? singleColumn(divided)
  const mayHaveApostrophes = given.quote === undefined && !given.isSaved && !body.includes('"')
  const division = mayHaveApostrophes && isInApostrophes(plain) ? divided(plain.syntax.delimiter, "'") : plain
  const { syntax, rows } = division
  const [first, ...records] = rows
  const cells = rows.filter(row => !row.isMalformed).map(row => row.cells)
  const mayLackNames = given.header === undefined && given.names === undefined && !given.isSaved
  const halfNamed = mayLackNames ? halfNamedVerdict(cells) : undefined
  const isNamed = halfNamed === 'yes' || given.header
  const header = isNamed === undefined ? headerVerdict(cells, given.names) : isNamed ? 'yes' : 'no'
  // Above the records of a file without a header, an empty row is one of them.
  const skip = above + (header === 'yes' && first !== undefined ? first.line - 1 : 0)
  const width = first?.values.length ?? 0
  const isUsed = (name: string, at: number): boolean => name !== '' || cells.some(each => each[at])
  const used = header === 'yes' && !given.isSaved ? (first?.cells.findLastIndex(isUsed) ?? -1) + 1 : width
  const hasPadding = ({ values }: Row): boolean =>
    values.length > 1 &&
    values.slice(1).every((value, at) => value.startsWith(' ') || (at > 0 && value === ''))
  return {
    syntax,
    skip,
    header,
    headLines: header === 'yes' && first !== undefined ? above + first.nextLine - 1 : skip,
    width,
    unusedColumns: width - used,
    endsWithDelimiters: rows.some(row => row.cells.length > used && isEmpty(row.cells.slice(used))),
    isPadded:
      !given.isSaved &&
      first !== undefined &&
      (hasPadding(first) || (width > 2 && records.length > 1 && records.every(hasPadding))),
    doubt:
      titleDoubt(division, above) ??
      (halfNamed === 'either' ? HEADER_DOUBT : undefined) ??
      (given.trustsQuotes || given.isSaved ? undefined : quoteDoubt(division, above)),
  }
}

function divide(body: string, syntax: CsvSyntax, given: GivenStructure): Division {
  const rows: Row[] = []
  for (const { values, line, text, fault } of CsvRecords.of(body, syntax, { multiLine: true }, undefined)) {
    if (given.comment && text.startsWith(given.comment)) continue
    if (isEmpty(values) && !(given.isSaved && rows.length === 0)) continue
    const nextLine = line + text.replace(/\r?\n$|\r$/, '').split(/\r\n|\n|\r/).length
    const cells = values.map(value => value.trim())
    rows.push({ values, cells, line, nextLine, text, isMalformed: fault !== undefined })
    if (rows.length === STRUCTURE_RECORDS) break
  }
  const mayHaveTitle = given.skip === undefined && given.header !== false && !given.comment && !given.isSaved
  const { titleRows = 0, rival } = (mayHaveTitle && titleOf(rows, syntax.delimiter)) || {}
  const isSettled = rival === 'column' && Boolean(given.delimiter)
  return { syntax, rows: rows.slice(titleRows), titleRows, rival: isSettled ? undefined : rival }
}

/** Finds a header below lines that are no part of its table: a title, details of the export, or names of groups of columns. */
function titleOf(rows: readonly Row[], delimiter: string): Omit<Division, 'syntax' | 'rows'> | undefined {
  const isComment = ({ text }: Row): boolean => text.startsWith('#')
  const filled = ({ cells }: Row): number => cells.filter(Boolean).length
  for (let at = 1; at < Math.min(rows.length, TITLE_ROWS_MAX); at++) {
    const header = rows[at]!
    const previous = rows[at - 1]!
    const width = header.cells.findLastIndex(Boolean) + 1
    const isSparse = (row: Row): boolean => 2 * filled(row) <= width
    if (width < 2 || isSparse(header) || isComment(header) || !hasOnlyNames([header.cells])) continue
    const table = rows.slice(at)
    if (table.length > 1 && fittingShare(table) <= 0.5) continue
    const above = rows.slice(0, at)
    const isProven = table.length > 1 && provesHeader(table.map(({ cells }) => cells))
    const isApart = header.line > previous.nextLine
    // A table whose header is as wide as this one has begun already, and may only have an empty line.
    const isNarrow = (row: Row): boolean => isSparse(row) || row.cells.length < width
    const isRemark = (row: Row): boolean => isComment(row) && (isProven || row.cells.length !== width)
    const isTitle = (row: Row): boolean => isRemark(row) || (isProven ? isNarrow(row) : isSparse(row))
    if (!above.every(isTitle) && !(isProven && isApart && at === 1)) continue
    // A header may have an empty line below it, or lack names, and its first record may have only text.
    const first = rows[0]!
    const fitsTable = fittingShare([header, first]) === 1 && hasOnlyNames([first.cells])
    const looksLikeTitle = isSparse(first) && (isProven || (isApart && (at > 1 || filled(first) === 1)))
    const mayBeHeader = fitsTable && !first.text.startsWith('# ') && !looksLikeTitle
    const title = { titleRows: at, rival: mayBeHeader ? 'header' : undefined } as const
    if (isProven || above.every(isRemark)) return title
    if (table.length === 1 || fittingShare(table) < 1) continue
    // The index of pandas has no name, and neither may the second of two columns.
    if (above.some(({ cells }) => cells.length > 1) && width === 2 && !isApart) return undefined
    const isSingle = above.every(({ cells }) => cells.length === 1)
    if (!isSingle || isApart) return title
    // Few lines of a long list have the delimiter, and lists repeat their items.
    const repeats = table.slice(1).some(({ cells }) => cells.some(cell => header.cells.includes(cell)))
    if (at > table.length || repeats) return undefined
    const isProse = header.values.slice(1).some(value => value.startsWith(' '))
    const mayBeColumn = delimiter === '|' || (width === 2 && (isProse || delimiter === ';'))
    return { titleRows: at, rival: mayBeColumn ? 'column' : undefined }
  }
  return undefined
}

/** The share of the records that have as many values as the first line, except for empty ones at the end. */
function fittingShare([first, ...records]: readonly Row[]): number {
  const width = first!.cells.findLastIndex(Boolean) + 1
  const fits = ({ cells }: Row): boolean =>
    cells.length === first!.cells.length || (cells.length >= width && isEmpty(cells.slice(width)))
  return records.length === 0 ? 1 : records.filter(fits).length / records.length
}

/** Whether a quote is unclosed, or stands within an unquoted value. A save writes neither. */
function hasStrayQuote({ isMalformed, values, text }: Row): boolean {
  const isUnescaped = (value: string): boolean =>
    text.includes(value) && !text.includes(value.replaceAll('"', '""'))
  return isMalformed || values.some(isUnescaped)
}

/** Undefined if no delimiter divides the first line. */
function likeliest(divisions: readonly Division[]): Division | undefined {
  const dividing = divisions.filter(({ rows }) => (rows[0]?.values.length ?? 0) > 1)
  const typedShare = ({ rows }: Division): number => {
    const cells = rows.slice(0, 10).flatMap(row => row.cells)
    return cells.filter(cell => kindOf(cell) !== undefined).length / cells.length
  }
  const width = ({ rows }: Division): number => rows[0]!.values.length
  return dividing.toSorted(
    (a, b) =>
      fittingShare(b.rows) - fittingShare(a.rows) ||
      a.titleRows - b.titleRows ||
      typedShare(b) - typedShare(a) ||
      width(b) - width(a),
  )[0]
}

/** @param divided Reads the file with a delimiter. */
function singleColumn(divided: (delimiter: string) => Division): Division {
  const withCommas = divided(',')
  const records = withCommas.rows.slice(1)
  // A spreadsheet does not quote the decimal commas of a single column.
  const hasDecimalCommas =
    records.some(({ values }) => values.length > 1) &&
    records.every(({ text }) => /^-?\d[\d.]*(?:,\d+)?\s*$/.test(text))
  return hasDecimalCommas ? divided(';') : withCommas
}

/** Whether one column has apostrophes around all its values, as some programs quote text. */
function isInApostrophes({ rows, syntax }: Division): boolean {
  const quotesValue = ({ text }: Row): boolean =>
    `${syntax.delimiter}${text}`.includes(`${syntax.delimiter}'`) &&
    `${text.trimEnd()}${syntax.delimiter}`.includes(`'${syntax.delimiter}`)
  return rows.length > 1 && rows.slice(1).every(quotesValue) && (rows.length > 2 || quotesValue(rows[0]!))
}

function titleDoubt({ rival, rows, syntax }: Division, above: number): Doubt | undefined {
  if (rival === undefined) return undefined
  const skipping: Doubt['remedies'][0] = [{ skip: above + rows[0]!.line - 1 }, 'leaves the title out']
  if (rival === 'header')
    return {
      problem: 'its first line is either a title or the header',
      remedies: [skipping, [{ skip: above }, 'reads it as the header']],
    }
  return {
    problem: `it has either a title, or one column with ${JSON.stringify(syntax.delimiter)} in its values`,
    remedies: [skipping, [{ delimiter: syntax.delimiter === ',' ? '\t' : ',' }, 'reads one column']],
  }
}

/** Many programs write tabs between values without quoting any, so a quotation may begin in one record and end in another. */
function quoteDoubt({ rows, syntax }: Division, above: number): Doubt | undefined {
  const width = rows[0]?.values.length
  const isRecord = (line: string): boolean => line.split('\t').length === width
  const spanning = rows.find(
    ({ line, nextLine, text }) =>
      nextLine > line + 1 &&
      text
        .replace(/\r?\n$/, '')
        .split('\n')
        .every(isRecord),
  )
  if (syntax.delimiter !== '\t' || width === 1 || spanning === undefined) return undefined
  return {
    problem: `line ${above + spanning.line}: a quote encloses lines that look like records`,
    remedies: [
      [{ quote: '' }, 'reads quotes as text'],
      [{ quote: '"' }, 'reads these lines as one value'],
    ],
  }
}

/** @param spelt Writes options as the user would. */
export function doubtText(
  { problem, remedies }: Doubt,
  spelt: (options: Doubt['remedies'][0][0]) => string,
): string {
  return `${problem}; ${remedies.map(([options, effect]) => `${spelt(options)} ${effect}`).join(', and ')}`
}
