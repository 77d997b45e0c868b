import { maxOf } from '../../../base/arrays.ts'
import {
  BIGINT,
  BOOLEAN,
  DECIMAL_DIGITS_MAX,
  decimalType,
  DOUBLE,
  HUGEINT,
  isAnyTimestamp,
  VARCHAR,
  type DataType,
} from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import type { Database } from '../../duckdb/database.ts'
import { nameOf, mismatchWarning, typeAdvice } from './type-mismatch.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { CHANGED, leafVerdict, matches, parsed, PLAIN_NUMBER, plainText, SUSPECT } from './value-checks.ts'
import { ambiguousUse, type Evidence } from '../../../rdd/io/formats/csv/csv-notation.ts'
import { applyNotations, notationsOf } from './column-notations.ts'
import { InferenceWarnings } from './inference-warnings.ts'
import { classesOf, OTHER, type Classes, type InferredColumn } from './inferred-column.ts'
import { classifyText, SERIAL_DATES, type TextSummary } from '../../../rdd/io/untidy/classifier.ts'
import type { DeclaredColumns } from './declared-columns.ts'
import { textHint } from './text-hints.ts'
import { isCheckedType, isTemporal, TIMESTAMP_NS } from './type-families.ts'
import type { ReaderSyntax } from '../../duckdb/reader-syntax.ts'

export interface Verification {
  format: 'csv' | 'json'
  syntax: ReaderSyntax
  database: Database
  /** With ignore_errors. */
  isLenient: boolean
  sampleRows: number
  /** The table's other columns, which keep their types. */
  declared?: DeclaredColumns
  /** What the options say about the notation of numbers and dates. Without it, only that of declared columns is inferred. */
  given?: Evidence | undefined
}

/** Codes that DuckDB takes for a DOUBLE: 007.5, a phone number, the name Nan. */
const CODE = String.raw`\s*(?:-?0\d.*|\+\d{7,}|Nan)\s*`
/** 12E3 is a code too, unless the column also has fractions. */
const POWER = String.raw`\s*\d{2,}[eE]\d+\s*`
/** 2000-01-01. A smaller fraction never counts as a serial date, because the class `fraction` also decides types. */
const FRACTIONAL_SERIAL_MIN = 36_526

/**
 * Verifies DuckDB's inferred types against the samples. A type that would change a value is widened, in all files.
 * @returns warnings about ambiguous values
 */
export async function verifyTypes(
  inferredColumns: readonly InferredColumn[],
  verification: Verification,
): Promise<string[]> {
  const { format, syntax, database, declared, given } = verification
  const warnings = new InferenceWarnings(syntax)
  const rounding: string[] = []
  const classify = (inferred: InferredColumn, text: string): string => classOf(inferred, text, verification)
  // Any one value can decide text, a date format, a BOOLEAN or a HUGEINT. For other types, tasks check the values
  // skipped here.
  const needsAll = (inferred: InferredColumn): boolean =>
    isText(inferred) ||
    inferred.format !== undefined ||
    inferred.type.kind === 'boolean' ||
    isSameType(inferred.type, HUGEINT)
  const open = inferredColumns.filter(inferred => isText(inferred) || isCheckedType(inferred.type))
  const seen = new Map([
    ...(await classesOf(open.filter(needsAll), classify, database)),
    ...(await classesOf(
      open.filter(inferred => !needsAll(inferred)),
      classify,
      database,
      verification.sampleRows,
    )),
  ])
  await declared?.classify()
  const notable = new Map(
    seen
      .entries()
      .filter(([inferred, classes]) => given !== undefined && mayHaveNotation(inferred, classes, format)),
  )
  const notations = await notationsOf(
    new Map([...notable, ...(declared?.notable(format) ?? [])]),
    given ?? {},
    database,
  )
  await declared?.applyNotations(notations, format, syntax)
  const changed = applyNotations(notable, notations, format, warnings)
  for (const [inferred, classes] of await classesOf(changed, classify, database)) seen.set(inferred, classes)
  const typed = new Map(seen.entries().filter(([inferred]) => !isText(inferred)))
  const demoted: InferredColumn[] = []
  for (const column of byColumn(typed)) {
    const { inferred, classes } = column
    const type = await correctedType(column, verification, warnings)
    const [rounded] = isSameType(type, inferred.type) ? (classes.get(`${SUSPECT}`)?.examples ?? []) : []
    for (const each of column.inferredColumns) {
      each.type = type
      each.isVast = classes.has('vast')
      if (rounded !== undefined) each.mayRound = true
      if (type.kind !== 'text') continue
      delete each.format
      typed.delete(each)
      demoted.push(each)
    }
    if (rounded === undefined) continue
    const mismatch = { check: { ...inferred, kind: 'parsed' }, value: rounded, isParsed: true } as const
    rounding.push(`${inferred.sample.path}: ${mismatchWarning(format, syntax, mismatch)}`)
  }
  for (const [inferred, classes] of await classesOf(demoted, classify, database)) seen.set(inferred, classes)
  const texts = new Map(inferredColumns.filter(isText).map(inferred => [inferred, seen.get(inferred)!]))
  checkText(texts, format, warnings)
  if (format === 'csv') for (const [inferred, classes] of typed) checkSerials(inferred, classes, warnings)
  declared?.warnOfLosses(warnings)
  return [...rounding, ...warnings.messages()]
}

function mayHaveNotation(
  { type, path }: InferredColumn,
  classes: Classes,
  format: Verification['format'],
): boolean {
  // Tasks parse only whole columns by a format.
  if (format === 'json') return type.kind === 'text' && path.length === 0
  // The sniffer takes a time without seconds for a timestamp, but only a format reads its zone.
  return type.kind === 'text' || type.kind === 'float' || (isAnyTimestamp(type) && classes.has(`${CHANGED}`))
}

function isText({ type }: InferredColumn): boolean {
  return type.kind === 'text' || type.kind === 'json'
}

function classOf(inferred: InferredColumn, text: string, { format, isLenient }: Verification): string {
  const { type } = inferred
  if (type.kind === 'boolean') return text
  if (isText(inferred))
    return (
      `CASE WHEN ${text} >= ':' THEN '${OTHER}' ${format === 'csv' ? `WHEN ${matches(text, String.raw`\d\d?`)} THEN 'small'` : ''} ` +
      `WHEN ${matches(plainText(inferred, text), PLAIN_NUMBER)} THEN 'number' ` +
      `WHEN ${matches(text, String.raw`\s*\d{4}-\d\d-\d\d(?:[ T]\d.*)?`)} THEN 'date' ELSE '${OTHER}' END`
    )
  const value = parsed(inferred, text)
  const unparsed = isLenient ? `WHEN ${value} IS NULL THEN 'ignored'` : ''
  const verdict = `(${leafVerdict({ ...inferred, kind: 'parsed' }, text, value, isLenient)})::VARCHAR`
  if (isSameType(type, HUGEINT))
    return `coalesce(${verdict}, CASE WHEN TRY_CAST(${text} AS BIGINT) IS NULL THEN 'wide' ELSE '' END)`
  if (!isSameType(type, BIGINT) && !isSameType(type, DOUBLE)) return `coalesce(${verdict}, '')`
  const mayBeDays = SERIAL_DATES.name.test(nameOf(inferred))
  const serialFrom = (min: number): string =>
    `WHEN ${mayBeDays ? `${value} BETWEEN ${min} AND ${SERIAL_DATES.max}` : 'false'} THEN 'serial'`
  const serial = serialFrom(SERIAL_DATES.min)
  // One pattern settles most values, for less than a cast costs.
  if (isSameType(type, BIGINT))
    return `CASE WHEN ${matches(text, String.raw`0|-?[1-9]\d{0,17}`)} THEN CASE ${serial} ELSE '' END ELSE coalesce(${verdict}, CASE ${serial} ELSE '' END) END`
  const ordinary = `strlen(${text}) <= 15 AND ${matches(text, String.raw`-?(?:0|[1-9]\d*)\.(?:\d\d?|\d{4,})`)}`
  const fraction = `WHEN ${ordinary} THEN CASE ${serialFrom(FRACTIONAL_SERIAL_MIN)} ELSE 'fraction' END`
  const unread = `${unparsed} WHEN ${value} IS NULL THEN 'code'`
  // These classes give the inference of notations its examples: 1.200, and 950.
  const grouped = `WHEN ${matches(text, String.raw`-?\d{1,3}\.\d\d0`)} THEN 'grouped' WHEN NOT contains(${text}, '.') THEN 'whole' || strlen(ltrim(${text}, '-'))`
  const rest = format === 'csv' ? grouped : `WHEN abs(${value}) >= ${2 ** 53} THEN 'vast'`
  return (
    `CASE ${inferred.marks === undefined ? `${fraction} ${unread}` : `${unread} ${fraction}`} ` +
    `WHEN ${matches(text, CODE)} THEN 'code' WHEN ${matches(text, POWER)} THEN 'power' ` +
    `ELSE coalesce(${verdict}, CASE ${serial} ${rest} ELSE '' END) END`
  )
}

/** A column over all samples. */
interface MergedColumn {
  /** The first that has values. */
  inferred: InferredColumn
  inferredColumns: InferredColumn[]
  classes: Classes
}

function byColumn(all: ReadonlyMap<InferredColumn, Classes>): MergedColumn[] {
  return Array.from(
    Map.groupBy(all, ([inferred]) => folded(inferred.column) + JSON.stringify(inferred.path)).values(),
    group => {
      const classes: Classes = new Map()
      for (const [, own] of group) {
        own.delete('ignored')
        for (const [name, { count, examples }] of own) {
          const before = classes.get(name) ?? { count: 0, examples: [] }
          classes.set(name, { count: before.count + count, examples: [...before.examples, ...examples] })
        }
      }
      return {
        inferred: (
          group.find(([, own]) => own.has(OTHER)) ??
          group.find(([, own]) => own.size > 0) ??
          group[0]!
        )[0],
        inferredColumns: group.map(([inferred]) => inferred),
        classes,
      }
    },
  )
}

async function correctedType(
  column: MergedColumn,
  verification: Verification,
  warnings: InferenceWarnings,
): Promise<DataType> {
  const { inferred, classes } = column
  if (inferred.type.kind === 'boolean') return booleanType(inferred, [...classes.keys()], warnings)
  const hasCodes = classes.has('code') || (classes.has('power') && !classes.has('fraction'))
  if (hasCodes) return VARCHAR
  // DuckDB takes any JSON integers of both signs for HUGEINT, which tables and Parquet files store as DECIMAL.
  if (isSameType(inferred.type, HUGEINT) && classes.keys().every(name => name === '')) return BIGINT
  if (isTemporal(inferred.type) && classes.has(`${SUSPECT}`))
    return await nanosecondType(column, verification)
  if (!classes.has(`${CHANGED}`)) return inferred.type
  return isSameType(inferred.type, DOUBLE)
    ? await exactType(column.inferredColumns, verification.database)
    : VARCHAR
}

/** Without its opposite, NO may as well be a country, and F a sex. */
function booleanType(
  inferred: InferredColumn,
  values: readonly string[],
  warnings: InferenceWarnings,
): DataType {
  const words = new Set(values.map(value => value.toLowerCase()))
  const [example] = values
  if (example === undefined || ['true', 'false', 'yes'].some(word => words.has(word))) return BOOLEAN
  if (words.has('t') && words.has('f')) return BOOLEAN
  if (words.size > 1 || example === example.toUpperCase()) return VARCHAR
  warnings.add(
    inferred,
    example,
    name =>
      `read as BOOLEAN, although the opposite does not occur; ` +
      `${warnings.syntax.call('csv', { types: { [name]: 'VARCHAR' } })} keeps the text, and 'BOOLEAN' confirms it`,
  )
  return BOOLEAN
}

/** TIMESTAMP_NS has no zone, and only the years 1678 to 2261. Text keeps the digits of other times, but not their order. */
async function nanosecondType(
  { inferred: first, inferredColumns }: MergedColumn,
  { format, database, syntax }: Verification,
): Promise<DataType> {
  const verdictOn = (inferred: InferredColumn, text: string): string => {
    const check = { ...inferred, type: TIMESTAMP_NS, kind: 'parsed' } as const
    return `coalesce((${leafVerdict(check, text, parsed(check, text))})::VARCHAR, '')`
  }
  const all = await classesOf(inferredColumns, verdictOn, database)
  if (!all.values().some(classes => classes.has(`${CHANGED}`))) return TIMESTAMP_NS
  const type = first.type.kind === 'timestamptz' ? 'TIMESTAMPTZ' : sqlName(first.type)
  const advice = `${type} would lose its nanoseconds. ${typeAdvice(format, syntax, first, type)} accepts that, and 'VARCHAR' keeps the text`
  return { ...VARCHAR, ambiguous: ambiguousUse(nameOf(first), advice) }
}

/** For numbers with more digits than a DOUBLE has. */
async function exactType(inferredColumns: readonly InferredColumn[], database: Database): Promise<DataType> {
  const digitsOf = (inferred: InferredColumn, raw: string): string => {
    const text = `trim(${plainText(inferred, raw)}, '-+ ')`
    const counts = `strlen(split_part(${text}, '.', 1)) || ' ' || strlen(rtrim(split_part(${text}, '.', 2), '0'))`
    return `CASE WHEN ${matches(text, String.raw`\d*\.?\d*`)} THEN ${counts} ELSE '${DECIMAL_DIGITS_MAX} 1' END`
  }
  const all = [...(await classesOf(inferredColumns, digitsOf, database)).values()].flatMap(classes => [
    ...classes.keys(),
  ])
  const most = (part: number): number => maxOf(all.map(name => Number(name.split(' ')[part])))
  const wholeDigits = most(0)
  const scale = most(1)
  if (wholeDigits + scale > DECIMAL_DIGITS_MAX) return VARCHAR
  return scale === 0 ? HUGEINT : decimalType(DECIMAL_DIGITS_MAX, scale)
}

/** Marks empty columns, and warns about text that looks like another type. */
function checkText(
  texts: ReadonlyMap<InferredColumn, Classes>,
  format: Verification['format'],
  warnings: InferenceWarnings,
): void {
  const { syntax } = warnings
  for (const column of byColumn(texts)) {
    const { inferred, classes } = column
    const countOf = (name: string): number => classes.get(name)?.count ?? 0
    const numbers = new Set(['number', 'small'].flatMap(name => classes.get(name)?.examples ?? []))
    const values: TextSummary = {
      numbers: countOf('number') + countOf('small'),
      small: countOf('small'),
      soleNumber: numbers.size === 1 ? [...numbers][0] : undefined,
      dates: countOf('date'),
      others: countOf(OTHER),
      examples: classes.get(OTHER)?.examples ?? [],
    }
    for (const each of column.inferredColumns) each.isEmpty = classes.size === 0
    if (inferred.type.kind === 'json') {
      const [example] = [...values.examples, ...(classes.get('number')?.examples ?? [])]
      // Numbers beside lists are coordinates of GeoJSON, or the like.
      const isNested = values.examples.some(value => /^[[{]/.test(value))
      const better =
        values.others === 0
          ? typeAdvice('json', syntax, inferred, 'DOUBLE')
          : `${typeAdvice('json', syntax, inferred, 'VARCHAR')} with TRY_CAST`
      if (example !== undefined && !isNested && values.numbers >= Math.max(1, values.others))
        warnings.add(
          inferred,
          example,
          `numbers mixed with other values are read as JSON, which sorts as text; name the type, as in ${better}, or 'JSON' to keep it`,
        )
      continue
    }
    const flaw = 'ambiguous' in inferred.type ? undefined : classifyText(values)
    const hint = flaw && textHint(flaw, format, syntax)
    if (flaw === undefined || hint === undefined) continue
    const keeping = (name: string): string =>
      syntax.options(format === 'csv' ? { types: { [name]: 'VARCHAR' } } : { schema: {} })
    warnings.add(
      inferred,
      flaw.example,
      name =>
        `read as text, but these look like ${hint}. ${keeping(name)} keeps the text without this warning`,
    )
  }
}

/** 45741 may be a day. */
function checkSerials(inferred: InferredColumn, classes: Classes, warnings: InferenceWarnings): void {
  const [day] = classes.get('serial')?.examples ?? []
  if (day !== undefined && classes.size === 1)
    warnings.add(
      inferred,
      day,
      name =>
        `these may be a spreadsheet's numbers for days, which DATE '1899-12-30' + n::INTEGER converts; ` +
        `${warnings.syntax.call('csv', { types: { [name]: sqlName(inferred.type) } })} confirms that they are numbers`,
    )
}
