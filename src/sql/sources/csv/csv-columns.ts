import { columnsOption, folded, reader } from '../../duckdb/sql-text.ts'
import type { Column, Reading, ValueCheck } from '../../../rdd/plan/fragment.ts'
import { commonColumns, type Schema } from '../inference/common-columns.ts'
import { checkOf, classesOf, type Guess, type TextSample } from '../inference/inferred-column.ts'
import { verifyGuesses } from '../inference/verify-types.ts'
import { DATE_OPTIONS, TIMESTAMP_OPTIONS, TYPE_OPTIONS, type Dialect } from './csv-dialect.ts'
import { ofSample, type FileLook, type Findings } from '../files/file-look.ts'
import type { ReaderOptions } from '../files/reader-options.ts'
import type { Sample } from '../files/text-sample.ts'

/** Files that begin with the same header. */
export interface Kind extends Dialect {
  path: string
  sample: Sample
  files: number[]
}

/** Infers the column types across all header groups, and how tasks read and check them. */
export async function csvColumns(
  kinds: readonly Kind[],
  { database, options }: FileLook,
): Promise<Pick<Findings, 'columns' | 'readings' | 'warnings'>> {
  // A header alone would make all columns text.
  const filled = kinds.filter(({ sample, headLines }) => sample.lines > headLines)
  const guesses = new Map(filled.map(kind => [kind, guessesOf(kind, options)]))
  const schemas: Schema[] = []
  for (const kind of filled.length > 0 ? filled : kinds) {
    const texts = filled.length > 1 ? guesses.get(kind)!.filter(({ type }) => type === 'VARCHAR') : []
    const seen = await ofSample(
      'csv',
      kind.path,
      kind.sample.path,
      classesOf(texts, () => `''`, database),
    )
    schemas.push({
      ...kind,
      empty: new Set(texts.filter(guess => seen.get(guess)!.size === 0).map(({ column }) => column)),
    })
  }
  const common = await commonColumns(schemas, { database, isByName: options.isByName, reader: 'read_csv' })
  const types = new Map(common.columns.map(({ name, type }) => [folded(name), type]))
  const all = [...guesses.values()].flat().filter(({ column }) => types.has(folded(column)))
  adoptTypes(all, types)
  const verification = {
    format: 'csv',
    database,
    isLenient: options.isLenient,
    sampleRows: options.sampleRows,
  } as const
  const [{ path, sample } = kinds[0]!] = filled
  const doubts = await ofSample('csv', path, sample.path, verifyGuesses(all, verification))
  for (const { column, type } of all) types.set(folded(column), type)
  const typed = ({ name, type }: Column): Column => ({ name, type: types.get(folded(name)) ?? type })
  const columns = common.columns.map(typed)
  const hasText = all.some(({ type, isEmpty }) => type === 'VARCHAR' && isEmpty !== true)
  const forms = kinds.flatMap(kind =>
    [...kind.warnings, ...formWarnings(kind, guesses.get(kind) ?? [], hasText)].map(
      text => `${kind.path}: ${text}`,
    ),
  )
  return {
    columns,
    readings: kinds.map(kind => readingOf(kind, kind.columns.map(typed), guesses.get(kind) ?? [], options)),
    warnings: [...forms, ...common.warnings, ...doubts],
  }
}

/** One for each column without a declared type. */
function guessesOf(kind: Kind, options: ReaderOptions): Guess[] {
  const { marks } = options
  const asText = columnsOption(kind.columns.map(({ name }) => ({ name, type: 'VARCHAR' })))
  const sample: TextSample = {
    path: kind.path,
    rows: reader('csv', [kind.sample.path], [...kind.options, ...kind.headOptions, asText]),
    isComplete: kind.sample.isComplete,
    ...(kind.columns.length > 1 && { delimiter: kind.quoting.delimiter }),
  }
  const named = namedColumns(kind.columns, options)
  return kind.columns.flatMap(({ name, type }): Guess[] => {
    if (named.has(folded(name)) || hasNamedFormat(type, options)) return []
    const format = kind.formats.get(type)
    const isNumber = /^(?:BIGINT|DOUBLE|VARCHAR)$/.test(type)
    return [
      {
        sample,
        column: name,
        path: [],
        type,
        ...(format && { format }),
        ...(isNumber && marks && { marks }),
      },
    ]
  })
}

/** The folded names of the columns with a declared type. DuckDB converts these unchecked. */
function namedColumns(columns: readonly Column[], { passed, isAllText }: ReaderOptions): Set<string> {
  const named = folded(TYPE_OPTIONS.map(name => passed.get(name) ?? '').join(''))
  const keys = Array.from(
    named.matchAll(/(?:'((?:[^']|'')*)'|"([^"]*)"|([\p{L}\p{N}_]+))\s*:/gu),
    ([, ...forms]) => forms.join('').replaceAll("''", "'"),
  )
  if (keys.length > 0 && !isAllText) return new Set(keys)
  // A list has the types of the first columns.
  const listed = /^(?:\[|(?:\w+\.)?list_value\()/.test(named)
    ? named.match(/'(?:[^']|'')*'/g)?.length
    : undefined
  const count = isAllText ? Infinity : named === '' ? 0 : listed
  return new Set(columns.slice(0, count).map(({ name }) => folded(name)))
}

/** Applies the table's types. A column that was empty also gets the date format of the other files. */
function adoptTypes(guesses: readonly Guess[], types: ReadonlyMap<string, string>): void {
  for (const [name, alike] of Map.groupBy(guesses, ({ column }) => folded(column))) {
    const type = types.get(name)!
    const format = alike.find(guess => guess.format !== undefined)?.format
    const isTime = /^(?:DATE|TIME)/.test(type)
    for (const guess of alike) {
      if (isTime) delete guess.marks
      if (!isTime) delete guess.format
      else if (guess.type === 'VARCHAR' && format !== undefined) guess.format = format
      guess.type = type
    }
  }
}

function formWarnings(kind: Kind, guesses: readonly Guess[], hasText: boolean): string[] {
  const { columns, quoting, isSpaced, hasHeader } = kind
  const warnings: string[] = []
  const { name } = columns.at(-1)!
  if (hasHeader && /^column\d+$/.test(name) && guesses.some(guess => guess.column === name && guess.isEmpty))
    warnings.push(
      `its lines end with a delimiter, which makes an empty column "${name}"; SELECT * EXCLUDE (${name}) leaves it out, ` +
        `and read_csv(path, types = {'${name}': 'VARCHAR'}) keeps it without this warning`,
    )
  if (isSpaced && hasText)
    warnings.push(
      `it has a space after each delimiter, which stays at the start of texts; read_csv(path, delim = '${quoting.delimiter} ') ` +
        `leaves it out, and delim = '${quoting.delimiter}' keeps it without this warning`,
    )
  return warnings
}

/** With %Y in a user's format, 25/03/24 would be read as the year 24. */
function yearChecks(kind: Kind, columns: readonly Column[], options: ReaderOptions): ValueCheck[] {
  const named = namedColumns(columns, options)
  return columns.flatMap(({ name, type }, index): ValueCheck[] => {
    const format = kind.formats.get(type)
    const isNamed = hasNamedFormat(type, options) && kind.columns[index]!.type === type
    return isNamed && !named.has(folded(name)) && format?.includes('%Y')
      ? [{ column: name, path: [], kind: 'parsed', type, format }]
      : []
  })
}

function hasNamedFormat(type: string, { passed }: ReaderOptions): boolean {
  const names = type === 'DATE' ? DATE_OPTIONS : type.startsWith('TIMESTAMP') ? TIMESTAMP_OPTIONS : []
  return names.some(name => passed.has(name))
}

function readingOf(
  kind: Kind,
  columns: readonly Column[],
  guesses: readonly Guess[],
  options: ReaderOptions,
): Reading {
  const { isLenient, skipsEmptyRows, footerLines } = options
  const checks = [
    ...guesses.flatMap(guess => checkOf(guess, 'csv') ?? []),
    ...yearChecks(kind, columns, options),
  ]
  const asText = new Set(checks.map(({ column }) => column))
  const read = columns.map(({ name, type }) => ({ name, type: asText.has(name) ? 'VARCHAR' : type }))
  return {
    names: columns.map(({ name }) => name),
    options: [...kind.options, columnsOption(read)],
    headOptions: kind.headOptions,
    quoting: kind.quoting,
    headLines: kind.headLines,
    checks,
    isLenient,
    ...(skipsEmptyRows !== undefined && { skipsEmptyRows }),
    ...(footerLines !== undefined && { footerLines }),
  }
}
