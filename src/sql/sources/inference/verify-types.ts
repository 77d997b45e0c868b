import type { Database } from '../../duckdb/database.ts'
import { nameOf, suspicionOf, typeAdvice } from './type-mismatch.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { CHANGED, leafVerdict, matches, parsed, PLAIN_NUMBER, plainText, SUSPECT } from './value-checks.ts'
import { fittingOrders, ordersOf, settleOrders } from './date-orders.ts'
import { Doubts } from './inference-warnings.ts'
import {
  CHECKED_TYPE,
  classesOf,
  DIGITS_MAX,
  OTHER,
  type Classes,
  type Guess,
  type TextSample,
} from './inferred-column.ts'
import { classifyText, SERIAL_DATES, type TextSummary } from '../../../rdd/io/untidy/classifier.ts'
import { textHint } from './text-hints.ts'

export interface Verification {
  format: 'csv' | 'json'
  database: Database
  /** With ignore_errors. */
  isLenient: boolean
  sampleRows: number
}

/** Codes that DuckDB takes for a DOUBLE: 007.5, a phone number, the name Nan. */
const CODE = String.raw`\s*(?:-?0\d.*|\+\d{7,}|Nan)\s*`
/** 12E3 is a code too, unless the column also has fractions. */
const POWER = String.raw`\s*\d{2,}[eE]\d+\s*`
/** 1.200, which is 1200 where commas are decimal. */
const GROUPED = String.raw`-?[1-9]\d{0,2}\.\d{3}`
/** 2000-01-01. A smaller fraction never counts as a serial date, because the class `fraction` also decides types. */
const FRACTIONAL_SERIAL_MIN = 36_526

/**
 * Verifies DuckDB's inferred types against the samples. A type that would change a value is widened, in all files.
 * @returns warnings about ambiguous values
 */
export async function verifyGuesses(
  guesses: readonly Guess[],
  verification: Verification,
): Promise<string[]> {
  const { format, database } = verification
  const doubts = new Doubts()
  const warnings: string[] = []
  const classify = (guess: Guess, text: string): string => classOf(guess, text, verification)
  // Any one value can decide text, a date format, a BOOLEAN or a HUGEINT. For other types, tasks check the values
  // skipped here.
  const needsAll = (guess: Guess): boolean =>
    isText(guess) || guess.format !== undefined || guess.type === 'BOOLEAN' || guess.type === 'HUGEINT'
  const open = guesses.filter(guess => isText(guess) || CHECKED_TYPE.test(guess.type))
  const seen = new Map([
    ...(await classesOf(open.filter(needsAll), classify, database)),
    ...(await classesOf(
      open.filter(guess => !needsAll(guess)),
      classify,
      database,
      verification.sampleRows,
    )),
  ])
  const typed = new Map(seen.entries().filter(([guess]) => !isText(guess)))
  const demoted: Guess[] = []
  for (const column of byColumn(typed)) {
    const { guess, classes } = column
    const type = await correctedType(column, verification, doubts)
    const [rounded] = type === guess.type ? (classes.get(`${SUSPECT}`)?.examples ?? []) : []
    for (const each of column.guesses) {
      each.type = type
      each.isVast = classes.has('vast')
      if (rounded !== undefined) each.mayRound = true
      if (type !== 'VARCHAR') continue
      delete each.format
      typed.delete(each)
      demoted.push(each)
    }
    if (rounded === undefined) continue
    const misfit = { check: { ...guess, kind: 'parsed' }, value: rounded, isParsed: true } as const
    warnings.push(`${guess.sample.path}: ${suspicionOf(format, misfit)}`)
  }
  settleOrders(typed, doubts)
  for (const [guess, classes] of await classesOf(demoted, classify, database)) seen.set(guess, classes)
  const texts = new Map(guesses.filter(isText).map(guess => [guess, seen.get(guess)!]))
  const withCommas = lookAtText(texts, format, doubts)
  if (format === 'csv')
    for (const [guess, classes] of typed) lookAtNumbers(guess, classes, withCommas, doubts)
  return [...warnings, ...doubts.warnings()]
}

function isText({ type }: Guess): boolean {
  return type === 'VARCHAR' || type === 'JSON'
}

function classOf(guess: Guess, text: string, { format, isLenient }: Verification): string {
  const { type } = guess
  if (type === 'BOOLEAN') return text
  if (isText(guess))
    return (
      `CASE WHEN ${text} >= ':' THEN '${OTHER}' ${format === 'csv' ? `WHEN ${matches(text, String.raw`\d\d?`)} THEN 'small'` : ''} ` +
      `WHEN ${matches(plainText(guess, text), PLAIN_NUMBER)} THEN 'number' ` +
      `WHEN ${matches(text, String.raw`\s*\d{4}-\d\d-\d\d(?:[ T]\d.*)?`)} THEN 'date' ELSE '${OTHER}' END`
    )
  const value = parsed(guess, text)
  const unparsed = isLenient ? `WHEN ${value} IS NULL THEN 'ignored'` : ''
  if (guess.format !== undefined) return `CASE ${unparsed} WHEN true THEN ${ordersOf(guess.format, text)} END`
  const verdict = `(${leafVerdict({ ...guess, kind: 'parsed' }, text, value, isLenient)})::VARCHAR`
  if (type === 'HUGEINT')
    return `coalesce(${verdict}, CASE WHEN TRY_CAST(${text} AS BIGINT) IS NULL THEN 'wide' ELSE '' END)`
  if (type !== 'BIGINT' && type !== 'DOUBLE') return `coalesce(${verdict}, '')`
  const mayBeDays = SERIAL_DATES.name.test(nameOf(guess))
  const serialFrom = (min: number): string =>
    `WHEN ${mayBeDays ? `${value} BETWEEN ${min} AND ${SERIAL_DATES.max}` : 'false'} THEN 'serial'`
  const serial = serialFrom(SERIAL_DATES.min)
  // One pattern settles most values, for less than a cast costs.
  if (type === 'BIGINT')
    return `CASE WHEN ${matches(text, String.raw`0|-?[1-9]\d{0,17}`)} THEN CASE ${serial} ELSE '' END ELSE coalesce(${verdict}, CASE ${serial} ELSE '' END) END`
  const ordinary = `strlen(${text}) <= 15 AND ${matches(text, String.raw`-?(?:0|[1-9]\d*)\.(?:\d\d?|\d{4,})`)}`
  const fraction = `WHEN ${ordinary} THEN CASE ${serialFrom(FRACTIONAL_SERIAL_MIN)} ELSE 'fraction' END`
  const unread = `${unparsed} WHEN ${value} IS NULL THEN 'code'`
  const grouped =
    `WHEN ${matches(text, GROUPED)} THEN CASE WHEN suffix(${text}, '0') THEN 'grouped 0' ELSE 'grouped' END ` +
    `WHEN ${matches(text, String.raw`-?\d{1,3}`)} THEN 'small'`
  const rest = format === 'csv' ? grouped : `WHEN abs(${value}) >= ${2 ** 53} THEN 'vast'`
  return (
    `CASE ${guess.marks === undefined ? `${fraction} ${unread}` : `${unread} ${fraction}`} ` +
    `WHEN ${matches(text, CODE)} THEN 'code' WHEN ${matches(text, POWER)} THEN 'power' ` +
    `ELSE coalesce(${verdict}, CASE ${serial} ${rest} ELSE '' END) END`
  )
}

/** A column over all samples. */
interface Column {
  /** The first that has values. */
  guess: Guess
  guesses: Guess[]
  classes: Classes
  /** For some sample, no order of day, month and year fits. */
  isNoDate: boolean
}

function byColumn(all: ReadonlyMap<Guess, Classes>): Column[] {
  return Array.from(
    Map.groupBy(all, ([guess]) => folded(guess.column) + JSON.stringify(guess.path)).values(),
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
        guess: (group.find(([, own]) => own.has(OTHER)) ??
          group.find(([, own]) => own.size > 0) ??
          group[0]!)[0],
        guesses: group.map(([guess]) => guess),
        classes,
        isNoDate: group.some(
          ([{ format }, own]) => format !== undefined && fittingOrders(format, own).length === 0,
        ),
      }
    },
  )
}

async function correctedType(column: Column, { database }: Verification, doubts: Doubts): Promise<string> {
  const { guess, classes, isNoDate } = column
  if (guess.type === 'BOOLEAN') return booleanType(guess, [...classes.keys()], doubts)
  const hasCodes = classes.has('code') || (classes.has('power') && !classes.has('fraction'))
  if (isNoDate || hasCodes) return 'VARCHAR'
  // DuckDB takes any JSON integers of both signs for HUGEINT, which tables and Parquet files store as DECIMAL.
  if (guess.type === 'HUGEINT' && classes.keys().every(name => name === '')) return 'BIGINT'
  if (!classes.has(`${CHANGED}`)) return guess.type
  return guess.type === 'DOUBLE' ? await exactType(column.guesses, database) : 'VARCHAR'
}

/** Without its opposite, NO may as well be a country, and F a sex. */
function booleanType(guess: Guess, values: readonly string[], doubts: Doubts): string {
  const words = new Set(values.map(value => value.toLowerCase()))
  const [example] = values
  if (example === undefined || ['true', 'false', 'yes'].some(word => words.has(word))) return 'BOOLEAN'
  if (words.has('t') && words.has('f')) return 'BOOLEAN'
  if (words.size > 1 || example === example.toUpperCase()) return 'VARCHAR'
  doubts.add(
    guess,
    example,
    `read as BOOLEAN, although the opposite does not occur; read_csv(path, types = {'name': 'VARCHAR'}) keeps the text, and 'BOOLEAN' confirms it`,
  )
  return 'BOOLEAN'
}

/** For numbers with more digits than a DOUBLE has. */
async function exactType(guesses: readonly Guess[], database: Database): Promise<string> {
  const digitsOf = (guess: Guess, raw: string): string => {
    const text = `trim(${plainText(guess, raw)}, '-+ ')`
    const counts = `strlen(split_part(${text}, '.', 1)) || ' ' || strlen(rtrim(split_part(${text}, '.', 2), '0'))`
    return `CASE WHEN ${matches(text, String.raw`\d*\.?\d*`)} THEN ${counts} ELSE '${DIGITS_MAX} 1' END`
  }
  const all = [...(await classesOf(guesses, digitsOf, database)).values()].flatMap(classes => [
    ...classes.keys(),
  ])
  const [whole, scale] = [0, 1].map(part => Math.max(...all.map(name => Number(name.split(' ')[part]))))
  return whole! + scale! > DIGITS_MAX
    ? 'VARCHAR'
    : scale === 0
      ? 'HUGEINT'
      : `DECIMAL(${DIGITS_MAX},${scale})`
}

/**
 * Marks empty columns, and warns about text that looks like another type. @returns the samples that have decimal commas
 */
function lookAtText(
  texts: ReadonlyMap<Guess, Classes>,
  format: Verification['format'],
  doubts: Doubts,
): Set<TextSample> {
  const withCommas = new Set<TextSample>()
  for (const column of byColumn(texts)) {
    const { guess, classes } = column
    const countOf = (name: string): number => classes.get(name)?.count ?? 0
    const values: TextSummary = {
      numbers: countOf('number') + countOf('small'),
      small: countOf('small'),
      numberExample: (classes.get('number') ?? classes.get('small'))?.examples[0],
      dates: countOf('date'),
      others: countOf(OTHER),
      examples: classes.get(OTHER)?.examples ?? [],
    }
    for (const each of column.guesses) each.isEmpty = classes.size === 0
    if (guess.type === 'JSON') {
      const [example] = [...values.examples, ...(classes.get('number')?.examples ?? [])]
      // Numbers beside lists are coordinates of GeoJSON, or the like.
      const isNested = values.examples.some(value => /^[[{]/.test(value))
      const better =
        values.others === 0
          ? typeAdvice('json', guess, 'DOUBLE')
          : `${typeAdvice('json', guess, 'VARCHAR')} with TRY_CAST`
      if (example !== undefined && !isNested && values.numbers >= Math.max(1, values.others))
        doubts.add(
          guess,
          example,
          `numbers mixed with other values are read as JSON, which sorts as text; name the type, as in ${better}, or 'JSON' to keep it`,
        )
      continue
    }
    const flaw = classifyText(values)
    const hint = flaw && textHint(flaw, format)
    if (flaw === undefined || hint === undefined) continue
    const keeping = format === 'csv' ? `types = {'name': 'VARCHAR'}` : 'columns = {…}'
    doubts.add(
      guess,
      flaw.example,
      `read as text, but these look like ${hint}. ${keeping} keeps the text without this warning`,
    )
    if (flaw.kind === 'decimal comma' && flaw.hasComma) withCommas.add(guess.sample)
  }
  return withCommas
}

/** Numbers that may mean something else: 1.200 may be 1200, and 45741 a day. */
function lookAtNumbers(
  guess: Guess,
  classes: Classes,
  withCommas: ReadonlySet<TextSample>,
  doubts: Doubts,
): void {
  const [day] = classes.get('serial')?.examples ?? []
  if (day !== undefined && classes.size === 1)
    doubts.add(
      guess,
      day,
      `these may be a spreadsheet's numbers for days, which DATE '1899-12-30' + n::INTEGER converts; read_csv(path, types = {'name': '${guess.type}'}) confirms that they are numbers`,
    )
  const [grouped] = (classes.get('grouped 0') ?? classes.get('grouped'))?.examples ?? []
  if (grouped === undefined || guess.marks !== undefined) return
  if (!classes.keys().every(name => /^(?:grouped|small)/.test(name))) return
  const thousands = `read_csv(path, decimal_separator = ',', thousands = '.')`
  // Spreadsheets write semicolons where commas are decimal, and commas where points are.
  const { delimiter } = guess.sample
  const mayBeGrouped =
    delimiter === ';' || (delimiter !== ',' && classes.has('small') && classes.has('grouped 0'))
  if (withCommas.has(guess.sample)) {
    guess.marks = { decimal: ',', thousands: '.' }
    doubts.add(
      guess,
      grouped,
      `beside decimal commas, the point is read as a thousands separator; ${thousands} confirms that, and types = {'name': 'DOUBLE'} reads a decimal point`,
    )
  } else if (mayBeGrouped)
    doubts.add(
      guess,
      grouped,
      `the point is read as a decimal point, but may separate thousands; ${thousands} reads it so, and types = {'name': 'DOUBLE'} confirms the decimal point`,
    )
}
