import { halfNamedVerdict, headerVerdict, kindOf } from './csv-header.ts'
import type { Cells, HeaderVerdict } from './csv-header.ts'
import type { CsvSyntax } from './csv-parser.ts'
import { CsvRecords } from './csv-records.ts'
import { fittingShare, type Row } from './csv-sample.ts'
import { isEmpty, offsetAfterLines } from './csv-shape.ts'
import { findTitle, type Title } from './csv-title.ts'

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

/** The file as one delimiter divides it. */
interface Division extends Title {
  syntax: CsvSyntax
  /** From the header on. */
  rows: Row[]
}

/** The number of records that are examined. */
export const STRUCTURE_RECORDS = 100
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
  const { titleRows = 0, rival } = (mayHaveTitle && findTitle(rows, syntax.delimiter)) || {}
  const isSettled = rival === 'column' && Boolean(given.delimiter)
  return { syntax, rows: rows.slice(titleRows), titleRows, rival: isSettled ? undefined : rival }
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
