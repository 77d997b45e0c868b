import { badContent } from '../../../base/content/bad-content.ts'
import { isWideEncoding } from '../../../base/content/text-bytes.ts'
import {
  containsKind,
  containsType,
  INTEGER,
  isDateOrTimestamp,
  JSON_TEXT,
  TIMESTAMP,
  transformType,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { printCheck, type TypedCheck } from '../../duckdb/typed-plan.ts'
import { unknownKey, withAllKeys } from './json-keys.ts'
import { DuckError, ignoreDuckError, sqlInvalid } from '../../duckdb/sql-errors.ts'
import { columnsOption, literal, literalList, reader } from '../../duckdb/sql-text.ts'
import type { Reading } from '../../../rdd/plan/fragment.ts'
import { jsonColumns } from './json-columns.ts'
import { hasPlainDates } from './json-dates.ts'
import { jsonSchema, uncheckedColumns } from './json-schema.ts'
import { DATE_OPTIONS, passedOn, TIMESTAMP_OPTIONS } from '../files/reader-options.ts'
import {
  blockSplits,
  inspectEach,
  withSampleErrors,
  prefetched,
  type InspectionContext,
  type InspectionResult,
} from '../files/file-inspection.ts'
import { checkColumnCount } from '../files/record-limits.ts'
import { longRecordSizes } from '../files/long-records.ts'
import { HEAD_BYTES, headOf, sampleOf, type Sample } from '../files/text-sample.ts'
import { checksBeside, columnWithText, type FileValue } from '../../duckdb/values/file-values.ts'
import { dropMalformedLines } from '../files/malformed-records.ts'

/** As in DuckDB, the schema comes from this number of files, here plus the last one. `union_by_name` samples all. */
const SAMPLED_FILES = 32
/** Deeper values get the type JSON, because the checks of a deeper type take DuckDB minutes to bind. */
const TYPED_DEPTH = 64

interface Detected {
  columns: TypedColumn[]
  common: string[]
  /** Detection has ignored errors, and so perhaps some keys. */
  isLenient?: boolean
}

type Form = 'empty' | 'lines' | 'document'

/** Files with an object on each line are read block by block. Arrays and objects over several lines are read whole. */
export async function jsonTable(context: InspectionContext): Promise<InspectionResult | undefined> {
  const { files, options } = context
  const forms = await inspectEach(context, HEAD_BYTES, async file =>
    formOf(await headOf(file, 'json', options.encoding), options.dropsMalformed),
  )
  const filled = [...files.keys()].filter(index => forms[index] !== 'empty')
  if (filled.length === 0) return undefined
  // Both `columns` and `schema` name the keys to read, but of `columns` only dates and times are checked.
  const isUnchecked = options.passed.has('columns')
  const isNamed = isUnchecked || options.declared !== undefined
  const sampled = isUnchecked
    ? filled.slice(0, 1)
    : options.isByName || options.sampleRows === Infinity
      ? filled
      : [...new Set([...filled.slice(0, SAMPLED_FILES), ...filled.slice(-1)])]
  const samples: Sample[] = []
  for await (const file of prefetched(
    context,
    sampled.map(index => files[index]!),
    HEAD_BYTES,
  )) {
    const hasLines = forms[sampled[samples.length]!] === 'lines'
    const rows = hasLines || isNamed ? options.sampleRows / sampled.length : Infinity
    const isLines = hasLines && !options.passed.has('format')
    samples.push(await sampleOf([file], context, { format: 'json', rows, isLines }))
    if (isLines && options.dropsMalformed) await dropMalformedLines(samples.at(-1)!.path)
  }
  const paths = samples.map(({ path }) => path)
  const detected = await detect(paths, context).catch(async (error: unknown) => {
    if (!(error instanceof DuckError)) throw error
    for (const [at, path] of paths.entries())
      await withSampleErrors('json', options.syntax, files[sampled[at]!]!.path, path, detect([path], context))
    throw error
  })
  const found = isNamed ? detected.columns : await withExactKeys(detected, paths, context)
  const { common } = detected
  const sample = {
    path: files[filled[0]!]!.path,
    isComplete: sampled.length === filled.length && samples.every(({ isComplete }) => isComplete),
    rowsAs: (named: TypedColumn[]) => reader('json', paths, [...common, columnsOption(named)]),
    records: recordsOf(paths, context),
  }
  const isSure = isNamed || sample.isComplete
  const verify = isNamed ? jsonSchema : jsonColumns
  const { columns, readFor, checks, warnings } = isUnchecked
    ? uncheckedColumns(found, context)
    : await verify(found, sample, context)
  const readingsOf = (wanted: TypedCheck[], texts: readonly FileValue[]): Reading[] =>
    ['newline_delimited', 'auto'].map(format => ({
      names: columns.map(({ name }) => name),
      options: [
        ...common,
        columnsOption(readFor(wanted).map(column => columnWithText(texts, column))),
        ...(options.passed.has('format') ? [] : [`format = '${format}'`]),
      ],
      ...(options.syntax.isFrame && {
        isFrame: true,
        dropsMalformed: options.dropsMalformed && format === 'newline_delimited',
      }),
      headOptions: [],
      checks: checksBeside(texts, wanted).map(printCheck),
      isLenient: options.isLenient,
      mayHaveMore: !isSure && haveKeys(columns) && !options.passed.has('ignore_errors'),
    }))
  const withText = (texts: readonly FileValue[]): Pick<InspectionResult, 'readings' | 'readingsFor'> => ({
    readings: readingsOf(checks, texts),
    readingsFor: mayUse =>
      readingsOf(
        checks.filter(check => check.path.length === 0 || mayUse(check)),
        texts,
      ),
  })
  return {
    columns,
    warnings: [...warnings, ...(await outsideSchemaWarnings(found, paths, context))],
    ...withText([]),
    ...longRecordSizes(samples, 'json', columns),
    inference: { names: isNamed ? [] : columns.map(({ name }) => name), formats: options.formats, withText },
    readingOf: forms.map(form => (form === 'lines' ? 0 : 1)),
    splits: filled.flatMap(index => {
      const file = files[index]!
      return blockSplits(
        file,
        index,
        forms[index] === 'lines' &&
          !file.packed &&
          file.cut !== 'binary' &&
          !isWideEncoding(options.encoding),
      )
    }),
  }
}

/**
 * Infers the columns and reader options. DuckDB does not report the date format that it detected, so tasks can parse
 * only ISO 8601. Dates stay text if that would change their values.
 */
async function detect(paths: string[], { database, options, files }: InspectionContext): Promise<Detected> {
  const { passed, declared, filename, syntax } = options
  const commonTo = (columns: readonly TypedColumn[]): string[] => [
    ...passedOn(options, ['columns', 'auto_detect', 'records']),
    `records = ${passed.get('records') ?? literal(String(haveKeys(columns)))}`,
  ]
  if (declared !== undefined) {
    const columns = declared.columns.filter(({ name }) => name !== filename)
    if (columns.length === 0) throw sqlInvalid(`schema needs a key of the records beside "${filename}"`)
    checkColumnCount(files[0]!.path, columns.length, 'declare only those to read')
    return { columns, common: commonTo(columns) }
  }
  let { isLenient } = options
  const detecting = [
    ...passedOn(options, isLenient ? [] : ['ignore_errors']),
    ...(passed.has('columns') ? [] : ['sample_size = -1', 'maximum_sample_files = -1']),
    ...(passed.has('maximum_depth') ? [] : [`maximum_depth = ${TYPED_DEPTH}`]),
  ]
  const unset = ['dateformat', 'timestampformat'].filter(name => !passed.has(name) && !passed.has('columns'))
  const digest = (given: string[]): string =>
    `(SELECT sum(hash(__row)) FROM ${reader('json', paths, given)} AS __row)`
  for (;;) {
    const described = await database
      .describe(`FROM ${reader('json', paths, detecting)}`)
      .catch((error: unknown) => {
        if (isLenient || !(error instanceof DuckError) || !error.reason.startsWith('Duplicate name'))
          throw error
      })
    if (described === undefined) {
      isLenient = true
      detecting.push('ignore_errors = true')
      continue
    }
    const columns = passed.has('columns') ? described : described.map(asUndecided)
    checkColumnCount(
      files[0]!.path,
      columns.length,
      `name those to read with ${syntax.call('json', { schema: {} })}`,
    )
    const common = commonTo(columns)
    const next = unset.shift()
    if (next === undefined || !columns.some(({ type }) => containsType(type, isDateOrTimestamp)))
      return { columns, common, isLenient }
    const rowsAs = (named: TypedColumn[]): string => reader('json', paths, [...common, columnsOption(named)])
    // The digests cost more than all the rest of planning.
    const isUsual = ![...DATE_OPTIONS, ...TIMESTAMP_OPTIONS].some(name => passed.has(name))
    if (isUsual && (await hasPlainDates(columns, rowsAs, database).catch(() => false)))
      return { columns, common, isLenient }
    const same = `SELECT 1 WHERE ${digest(detecting)} = ${digest([...common, columnsOption(columns)])}`
    if ((await database.rows(same).catch(() => [])).length > 0) return { columns, common, isLenient }
    detecting.push(`${next} = 'iso'`)
  }
}

/**
 * DuckDB detects INTEGER only where all values are null, and those may be anything in later records. Whether times are
 * instants is for `inferInstants` to say, which also knows those that have a zone only in some records.
 */
function asUndecided({ name, type }: TypedColumn): TypedColumn {
  const undecided = (part: DataType): DataType => {
    if (part.kind === 'timestamptz') return TIMESTAMP
    return part.kind === 'null' || isSameType(part, INTEGER) ? JSON_TEXT : part
  }
  return { name, type: transformType(type, undecided) }
}

function recordsOf(paths: string[], { options: { passed } }: InspectionContext): string {
  const given = ['format', 'ignore_errors', 'maximum_object_size'].flatMap(name =>
    passed.has(name) ? [`${name} = ${passed.get(name)}`] : [],
  )
  return `read_json_objects(${[literalList(paths), 'hive_partitioning = false', ...given].join(', ')})`
}

/**
 * DuckDB renames a column whose key is empty or differs from another only in case, so that tasks would find NULL. In
 * nested objects it drops such a key.
 * @throws BAD_CONTENT for a column
 */
async function withExactKeys(
  { columns: detected, isLenient }: Detected,
  paths: string[],
  context: InspectionContext,
): Promise<TypedColumn[]> {
  const {
    database,
    files,
    options: { syntax },
  } = context
  const isSuspect = ({ name, type }: TypedColumn): boolean =>
    /^C\d+$|_\d+$/.test(name) || (isLenient === true && containsKind(type, 'struct'))
  if (!haveKeys(detected) || !detected.some(isSuspect)) return detected
  const { columns, lost } = await withAllKeys(database, recordsOf(paths, context), detected)
  if (lost === undefined) return columns
  throw badContent(
    files[0]!.path,
    `its key "${lost}" is empty or differs from another only in case; ${syntax.call('json', { schema: {} })} names the keys to read`,
  )
}

/** A write with `mergeSchema` expects new keys, but a reader with a schema never passes them on. */
async function outsideSchemaWarnings(
  columns: readonly TypedColumn[],
  paths: readonly string[],
  { database, files, options, mergesSchema }: InspectionContext,
): Promise<string[]> {
  if (!mergesSchema || options.declared?.option !== 'schema' || !haveKeys(columns)) return []
  // The sample may end within a record.
  const key = await unknownKey(database, paths, columns).catch(ignoreDuckError)
  if (key === undefined) return []
  return [
    `${files[0]!.path}${files.length > 1 ? ' or a later file' : ''}: keys that the schema lacks are left out, such as "${key}"; ` +
      `mergeSchema adds them if you declare them, or read without a schema`,
  ]
}

/** DuckDB returns a single column `json` if the values are not objects, or have too many distinct keys. */
function haveKeys(columns: readonly TypedColumn[]): boolean {
  return columns.length > 1 || columns[0]!.name !== 'json'
}

function formOf(head: string, dropsMalformed: boolean): Form {
  const [first = '', second = ''] = head
    .trim()
    .split('\n', 2)
    .map(line => line.trim())
  if (first === '') return 'empty'
  if (dropsMalformed && hasRecordLines(head)) return 'lines'
  const isObject = first.startsWith('{') && first.endsWith('}')
  return isObject || (first.startsWith('[') && first.endsWith(']') && second.startsWith('['))
    ? 'lines'
    : 'document'
}

/** Allows for a malformed first line. In a document, a comma would separate the records, or a bracket precede them. */
function hasRecordLines(head: string): boolean {
  const isOneLine = head.startsWith('{') && !head.trimEnd().includes('\n')
  const hasAdjacentRecords = /^\{.*\}\n\{/m.test(head)
  return isOneLine || hasAdjacentRecords || /^[^[]*\n\{.*\}\s*$/.test(head)
}
