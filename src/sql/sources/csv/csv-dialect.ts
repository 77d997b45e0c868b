import { createReadStream } from 'node:fs'
import { text } from 'node:stream/consumers'
import { badContent } from '../../../base/content/bad-content.ts'
import { hasCode } from '../../../base/errors.ts'
import type { DataType, TypedColumn } from '../../../rows/types/data-type.ts'
import { parseColumns } from '../../../rows/types/duckdb-types.ts'
import { literal, reader } from '../../duckdb/sql-text.ts'
import type { Reading } from '../../../rdd/plan/fragment.ts'
import { hasDates, withCheckedHeader } from './csv-header.ts'
import { openQuoteAdvice } from '../files/file-errors.ts'
import { withSampleErrors, type InspectionContext } from '../files/file-inspection.ts'
import { DATE_OPTIONS, passedOn, TIMESTAMP_OPTIONS } from '../files/reader-options.ts'
import { checkColumnCount } from '../files/record-limits.ts'
import type { Sample } from '../files/text-sample.ts'
import { STRAY_QUOTE_ADVICE } from './dropped-records.ts'
import { DuckError } from '../../duckdb/sql-errors.ts'

/** The dialect of a CSV file, fully specified so that all its blocks are parsed alike. */
export interface Dialect extends Required<Pick<Reading, 'options' | 'headOptions' | 'quoting'>> {
  columns: TypedColumn[]
  /** Lines before the first record. */
  headLines: number
  hasHeader: boolean
  /** The sniffed formats of DATE and TIMESTAMP. */
  formats: ReadonlyMap<DataType['kind'], string>
  /** A space follows each delimiter. */
  isSpaced: boolean
  warnings: string[]
}

type Sniffed = [
  delimiter: string,
  quote: string,
  escape: string,
  comment: string,
  skip: number,
  header: boolean,
  columns: { name: string; type: string }[],
  date: string | null,
  timestamp: string | null,
]

const DELIMITER_OPTIONS = ['delim', 'sep', 'delimiter', 'separator']
/** How much of a sample is searched for too many columns: two lines of the default maximum size. */
const COUNTED_BYTES = 4_000_000
/** The sniffer would also try HUGEINT and BIGNUM, but `verifyTypes` chooses the type of long integers. */
const CANDIDATES = `auto_type_candidates = ['BOOLEAN', 'TIME', 'DATE', 'TIMESTAMP', 'TIMESTAMPTZ', 'BIGINT', 'DOUBLE', 'VARCHAR']`
/** Options that the sniffer's result already reflects. */
const SETTLED = [
  'columns',
  ...DELIMITER_OPTIONS,
  'quote',
  'escape',
  'comment',
  'skip',
  'header',
  'names',
  'column_names',
  ...DATE_OPTIONS,
  ...TIMESTAMP_OPTIONS,
  'auto_detect',
  'all_varchar',
  'auto_type_candidates',
  'normalize_names',
]

/**
 * Runs DuckDB's sniffer, but rejects its fallbacks for ragged files: skipping lines, or reading a single column. @param
 * head The start of the file.
 */
export async function sniffDialect(
  path: string,
  head: string,
  sampled: Sample,
  context: InspectionContext,
): Promise<Dialect> {
  const sample = sampled.path
  const { database, options } = context
  const { passed, syntax } = options
  const sniffWith = (defaults: Record<string, string>): Promise<Dialect> =>
    sniffDialect(path, head, sampled, {
      ...context,
      options: { ...options, passed: new Map([...Object.entries(defaults), ...passed]) },
    })
  // Excel names the delimiter in a line of its own.
  const named = /^sep=(.)\n/.exec(head)?.[1]
  if (named !== undefined && ![...DELIMITER_OPTIONS, 'skip'].some(name => passed.has(name)))
    return await sniffWith({ delim: literal(named), skip: '1' })
  checkColumnCount(path, await leastColumns(sample, passed), 'read it with csv() as an RDD')
  const sniffing = `sniff_csv(${[literal(sample), 'sample_size = -1', 'force_match = false', ...(passed.has('auto_type_candidates') ? [] : [CANDIDATES]), ...unusedMarks(sampled, passed), ...passedOn(options, ['auto_detect'])].join(', ')})`
  const sql = `SELECT Delimiter, Quote, "Escape", "Comment", SkipRows::INTEGER, HasHeader, "Columns", DateFormat, TimestampFormat FROM ${sniffing}`
  const lines = head.split('\n')
  const skipped = Number(passed.get('skip')) || 0
  const firstLine = (lines[skipped] ?? '').replaceAll(/"[^"]*"/g, '')
  const usual = /[,;\t|]/.exec(firstLine)?.[0]
  const asked = database.rows<Sniffed>(sql).catch((error: unknown) => {
    const hasNoDialect = error instanceof DuckError && error.reason.includes('Error when sniffing')
    if (!hasNoDialect || !options.dropsMalformed || !sampled.marks.has('"')) throw error
    throw badContent(
      path,
      `its form cannot be detected, perhaps because of its quotes; { quote: '' } reads them as text, and ${STRAY_QUOTE_ADVICE}`,
    )
  })
  const [sniffed] = await withSampleErrors('csv', syntax, path, sample, asked)
  const [delimiter, seenQuote, seenEscape, seenComment, skip, hasHeader, seenColumns, date, timestamp] =
    sniffed!
  const columns = parseColumns(seenColumns)
  const comment = seenComment.replace('(empty)', '')
  // A record may begin with # as well, so only the lines above the header are taken for comments.
  if (comment !== '' && !passed.has('comment'))
    return await sniffWith({
      comment: `''`,
      skip: String(
        Math.max(
          0,
          lines.findIndex(line => !line.startsWith(comment)),
        ),
      ),
    })
  const hasDelimiter = DELIMITER_OPTIONS.some(name => passed.has(name))
  // The sniffer may cut records at their decimal commas.
  if (
    !hasDelimiter &&
    delimiter === options.marks?.decimal &&
    usual !== undefined &&
    usual !== delimiter &&
    skip > skipped
  )
    return await sniffWith({ delim: literal(usual) })
  const isRecord = (line: string): boolean => line.includes(delimiter) && !line.startsWith('#')
  const skipsRecords = !passed.has('skip') && lines.slice(0, skip).some(isRecord)
  const isUncut =
    columns.length === 1 &&
    usual !== undefined &&
    ![...DELIMITER_OPTIONS, 'columns'].some(name => passed.has(name))
  if (skipsRecords || isUncut) {
    // A strict read with the first line's column count fails at the ragged line.
    const plain = usual ?? delimiter
    const fields = firstLine.split(plain).map((_, index) => `c${index}: 'VARCHAR'`)
    const strictly = [
      'auto_detect = false',
      `skip = ${skipped}`,
      `delim = ${literal(plain)}`,
      `columns = {${fields.join(', ')}}`,
    ]
    await withSampleErrors(
      'csv',
      syntax,
      path,
      sample,
      database.run(`SELECT count(COLUMNS(*)) FROM ${reader('csv', [sample], strictly)}`),
    )
    throw badContent(
      path,
      `its lines have different numbers of values; name its form with ${syntax.call('csv', { delimiter: plain, skip: 0 })}`,
    )
  }
  // The first quote of a file may come after its sample.
  const quote = seenQuote.replace('(empty)', passed.has('quote') || /(?:^|[,;\t|])"/m.test(head) ? '' : '"')
  // The sniffer gives up quoting for one stray quote, and the good records with quoted delimiters would be dropped.
  if (quote === '' && options.dropsMalformed && !passed.has('quote')) return await sniffWith({ quote: `'"'` })
  // It also does so for a truncated file, whose values would all keep their quotes.
  if (quote === '' && sampled.hasOpenQuote && !passed.has('quote'))
    return await sniffWith({ quote: `'"'` }).catch((error: unknown) => {
      if (!hasCode(error, 'BAD_CONTENT')) throw error
      throw badContent(path, `a quote is never closed; ${openQuoteAdvice(syntax)}`)
    })
  const escape = seenEscape.replace('(empty)', passed.has('escape') ? '' : quote)
  const settings = { delim: delimiter, quote, escape, comment, dateformat: date, timestampformat: timestamp }
  const header = lines.findIndex(
    (line, index) => index >= skip && line !== '' && !(comment !== '' && line.startsWith(comment)),
  )
  // With `columns`, the sniffer takes a first record for a header if its dates are not ISO 8601.
  const guessesHeader = hasHeader && passed.has('columns') && !passed.has('header')
  if (guessesHeader && hasDates(lines[header] ?? '', delimiter, columns))
    return await sniffWith({ header: 'false' })
  const formats = new Map<DataType['kind'], string>()
  if (date !== null) formats.set('date', date)
  if (timestamp !== null) formats.set('timestamp', timestamp)
  const dialect: Dialect = {
    columns,
    headLines: hasHeader ? Math.max(header, skip) + 1 : skip,
    hasHeader,
    formats,
    isSpaced:
      columns.length > 1 &&
      !hasDelimiter &&
      lines.slice(skip, skip + 2).every(line => line.split(`${delimiter} `).length >= columns.length),
    warnings: [],
    quoting: { delimiter, quote, escape },
    headOptions: [`header = ${hasHeader}`, `skip = ${skip}`],
    options: [
      'auto_detect = false',
      ...Object.entries(settings).flatMap(([name, value]) =>
        value === null ? [] : [`${name} = ${literal(value)}`],
      ),
      ...passedOn(options, SETTLED),
    ],
  }
  if (['columns', 'names', 'column_names'].some(name => passed.has(name))) return dialect
  const given = { delimiter: hasDelimiter, skip: passed.has('skip'), header: passed.has('header') }
  return await withCheckedHeader(dialect, { lines: lines.slice(0, -1), skip, given }, syntax, sniffWith)
}

/** The values in the longest of the first lines, by whichever of its delimiters gives the fewest. */
async function leastColumns(sample: string, passed: ReadonlyMap<string, string>): Promise<number> {
  const given = DELIMITER_OPTIONS.flatMap(name => passed.get(name)?.slice(1, -1).replace('\\t', '\t') || [])
  const lines = (await text(createReadStream(sample, { end: COUNTED_BYTES }))).split('\n', 30)
  const longest = lines.reduce((most, line) => (line.length > most.length ? line : most))
  // The last quote may be closed on a later line.
  const unquoted = longest.replaceAll(/"[^"]*"?/g, '')
  const counts = (given.length > 0 ? given : [',', ';', '\t', '|']).map(each => unquoted.split(each).length)
  return counts.some(count => count > 1) ? Math.min(...counts.filter(count => count > 1)) : 1
}

/**
 * Rules out quote and comment characters that never occur, because the sniffer reads the whole sample for each
 * candidate dialect.
 */
function unusedMarks({ marks }: Sample, passed: ReadonlyMap<string, string>): string[] {
  const mayQuote = marks.values().some(mark => mark !== '#') || passed.has('quote') || passed.has('escape')
  const mayComment = marks.has('#') || passed.has('comment')
  return [...(mayQuote ? [] : [`quote = ''`, `escape = ''`]), ...(mayComment ? [] : [`comment = ''`])]
}
