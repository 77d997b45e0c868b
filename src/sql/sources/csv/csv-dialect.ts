import { badContent } from '../../../base/content/bad-content.ts'
import { VARCHAR, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { parseColumns } from '../../../rows/types/duckdb-types.ts'
import { columnsOption, literal, reader } from '../../duckdb/sql-text.ts'
import type { Reading } from '../../../rdd/plan/fragment.ts'
import { openQuoteAdvice } from '../files/file-errors.ts'
import { withSampleErrors, type InspectionContext } from '../files/file-inspection.ts'
import { DATE_OPTIONS, passedOn, TIMESTAMP_OPTIONS } from '../files/reader-options.ts'
import type { Sample } from '../files/text-sample.ts'
import { STRAY_QUOTE_ADVICE } from './dropped-records.ts'
import { DELIMITER_OPTIONS, type FileStructure } from './file-structure.ts'
import { DuckError } from '../../duckdb/sql-errors.ts'

/** The dialect of a CSV file, fully specified so that all its blocks are parsed alike. */
export interface Dialect extends Required<Pick<Reading, 'options' | 'headOptions' | 'quoting'>> {
  columns: TypedColumn[]
  /** Lines before the first record. */
  headLines: number
  hasHeader: boolean
  /** The formats by which DuckDB's reader parses DATE and TIMESTAMP: those that the user names, or ISO 8601. */
  formats: ReadonlyMap<DataType['kind'], string>
  form: FileStructure['form']
  warnings: string[]
}

type Quoting = Dialect['quoting']
type Sniffed = [columns: { name: string; type: string }[], date: string | null, timestamp: string | null]

/** The sniffer would also try HUGEINT and BIGNUM, but `verifyTypes` chooses the type of long integers. */
const CANDIDATES = `auto_type_candidates = ['BOOLEAN', 'TIME', 'DATE', 'TIMESTAMP', 'TIMESTAMPTZ', 'BIGINT', 'DOUBLE', 'VARCHAR']`
/** Options that the structure of a file already reflects. */
const STRUCTURAL = [...DELIMITER_OPTIONS, 'quote', 'escape', 'skip', 'header', 'auto_detect']
/** Options that the sniffer's result reflects as well. */
const SETTLED = [
  ...STRUCTURAL,
  'columns',
  'names',
  'column_names',
  ...DATE_OPTIONS,
  ...TIMESTAMP_OPTIONS,
  'all_varchar',
  'auto_type_candidates',
  'normalize_names',
]

/** Has DuckDB's sniffer name the columns and propose their types. It is told the structure, and so guesses none. */
export async function sniffDialect(
  path: string,
  structure: FileStructure,
  sample: Sample,
  context: InspectionContext,
): Promise<Dialect> {
  const { options } = context
  const { syntax } = options
  const { form, headLines } = structure
  const hasHeader = structure.header === 'yes'
  const headOptions = [`header = ${hasHeader}`, `skip = ${structure.skip}`]
  const [quoting, [seen, date, timestamp]] = await withSampleErrors(
    'csv',
    syntax,
    path,
    sample.path,
    sniff(path, form, headOptions, sample, context),
  )
  // The notation of other dates is inferred from their text.
  const formats = new Map<DataType['kind'], string>()
  const guessed = new Set<DataType['kind']>()
  for (const [kind, format] of [
    ['date', date],
    ['timestamp', timestamp],
  ] as const)
    if (format !== null && (options.formats[kind] !== undefined || format === '%Y-%m-%d'))
      formats.set(kind, format)
    else if (format !== null && !options.passed.has('columns')) guessed.add(kind)
  const doubt =
    `its first line is read as a record, but may be a header; say so with ` +
    `${syntax.call('csv', { header: true })}, or ${syntax.options({ header: false })}`
  return {
    columns: parseColumns(seen).map(({ name, type }) => ({
      name,
      type: guessed.has(type.kind) ? VARCHAR : type,
    })),
    headLines,
    hasHeader,
    formats,
    form: { ...form, quoting },
    warnings: structure.header === 'maybe' ? [doubt] : [],
    quoting,
    headOptions,
    options: [
      'auto_detect = false',
      ...quotingOptions(quoting, context),
      ...Array.from(formats, ([kind, format]) => `${kind}format = ${literal(format)}`),
      ...passedOn(options, SETTLED),
    ],
  }
}

function quotingOptions({ delimiter, quote, escape }: Quoting, { options }: InspectionContext): string[] {
  const given = Object.entries({ delim: delimiter, quote, escape }).map(
    ([name, text]) => `${name} = ${literal(text)}`,
  )
  return options.passed.has('comment') ? given : [...given, `comment = ''`]
}

/** Reads the sample with standard quotes, or else as Spark escapes them, or else with quotes as text. */
async function sniff(
  path: string,
  { quoting, names }: FileStructure['form'],
  headOptions: readonly string[],
  sample: Sample,
  context: InspectionContext,
): Promise<[Quoting, Sniffed]> {
  const { database, options } = context
  const { passed, syntax, dropsMalformed } = options
  const hasQuotes = sample.marks.has('"')
  const mayEscape = hasQuotes && sample.marks.has('\\') && !passed.has('escape')
  // Without quoting, a truncated file would keep its quotes, and good records with quoted delimiters would be dropped.
  const mayBeText = hasQuotes && !passed.has('quote') && !sample.hasOpenQuote && !dropsMalformed
  const candidates = [
    quoting,
    ...(mayEscape ? [{ ...quoting, escape: '\\' }] : []),
    ...(mayBeText ? [{ ...quoting, quote: '', escape: '' }] : []),
  ]
  const fixed = ['sample_size = -1', 'force_match = false', ...headOptions, ...passedOn(options, STRUCTURAL)]
  if (!passed.has('auto_type_candidates')) fixed.push(CANDIDATES)
  let failure: DuckError | undefined
  for (const each of candidates) {
    const sniffing = `sniff_csv(${[literal(sample.path), ...quotingOptions(each, context), ...fixed].join(', ')})`
    try {
      const [sniffed] = await database.rows<Sniffed>(
        `SELECT "Columns", DateFormat, TimestampFormat FROM ${sniffing}`,
      )
      return [each, sniffed!]
    } catch (error) {
      if (!(error instanceof DuckError && error.reason.includes('Error when sniffing'))) throw error
      failure ??= error
    }
  }
  if (dropsMalformed && hasQuotes)
    throw badContent(
      path,
      `its form cannot be detected, perhaps because of its quotes; { quote: '' } reads them as text, and ${STRAY_QUOTE_ADVICE}`,
    )
  if (sample.hasOpenQuote) throw badContent(path, `a quote is never closed; ${openQuoteAdvice(syntax)}`)
  // Unlike the sniffer, a reader names the line that does not fit.
  const columns = columnsOption(names.map((_, at) => ({ name: `c${at}`, type: VARCHAR })))
  const strictly = ['auto_detect = false', ...headOptions, ...quotingOptions(quoting, context), columns]
  if (!passed.has('comment'))
    await database.run(`SELECT count(COLUMNS(*)) FROM ${reader('csv', [sample.path], strictly)}`)
  throw failure
}
