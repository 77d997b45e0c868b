import { truncate } from '../../../base/printable.ts'
import { narrower, type FieldSelection } from '../../../rows/index.ts'
import type { RangeDrops } from '../../shared/drop-report.ts'
import { isRounded } from './exact-number.ts'

/** Finds numbers that a double may not hold: 16 digits with 12 before the point, or more than any double is printed with. */
const LONG_DIGITS = /[^\d.](?:\d{12}[\d.]{4}|[\d.]{19})/
/** Rules out most lines in a tenth of that time: V8 skips ahead in the text only for a pattern that is spelled out. */
const SIXTEEN_DIGITS = new RegExp('[\\d.]'.repeat(16))
/** Matches NaN and Infinity as Python writes them. Strings are matched too, to skip their content. */
const TEXT_OR_NO_NUMBER = /"(?:[^"\\]|\\.)*"|-?\b(?:NaN|Infinity)\b/g

/** Placeholder literals for the values that JSON lacks. */
const PLACEHOLDERS: Readonly<Record<string, number>> = {
  '0e-4096': NaN,
  '1e4096': Infinity,
  '-1e4096': -Infinity,
}

/** Matches the end of a key from its last escape. */
const ESCAPED_KEY = /\\.[^"\\]*"\s*:/

/** Options for reading JSON lines. */
export interface JsonOptions {
  /**
   * The type of numbers with a fraction or an exponent. `'string'` preserves all digits, and `'number'` rounds to a
   * double. Without the option, they are numbers, and lost digits cause a warning.
   */
  decimals?: 'number' | 'string'
  /**
   * Adds the partition columns in folder names to each row, as strings or null: `year` for `/sales/year=2025/a.jsonl`.
   * If it is not set, a record's own key of that name stays, and so does a row that is no object.
   * @default true
   */
  folderColumns?: boolean
  /** Adds the path of each row's file, under this name or `filename`, as in SQL. @default false */
  filename?: boolean | string
}

type Reviver = (key: string, value: unknown, context?: { source?: string }) => unknown

/** The first rounded number since `takeJsonWarning`. The caller reports it, as only it knows the file. */
let rounded: { key: string; source: string } | undefined

/** Returns the line parser of `jsonLines`, which skips empty lines. @param selection Objects are narrowed to it. */
export function jsonOfLine(
  { decimals }: JsonOptions = {},
  selection?: FieldSelection,
): (line: string) => unknown[] {
  const revive = decimals === undefined ? recordRounding : decimals === 'string' ? decimalsAsText : exact
  if (selection === undefined) return line => (line.trim() === '' ? [] : [parseJsonLine(line, revive)])
  const narrow = narrower(selection, 'jsonLines')
  // Matches unless the line is an object in which each of the fields is a string, a literal or a short number.
  const names = selection.fields.map(name => name.replaceAll(/\W/g, '[^]')).join('|')
  const readsLong = new RegExp(String.raw`^\s*[^\s{]|"(?:${names})"\s*:(?!\s*(?:["tfn]|-?[\d.]{1,15}[\s,}]))`)
  return line => (line.trim() === '' ? [] : [narrow(parseJsonLine(line, revive, readsLong))])
}

/** Makes the function that parses texts of whole lines for `dropMalformed`. @param drops Undefined for a sample. */
export function jsonOfLines(
  options: JsonOptions,
  drops: RangeDrops | undefined,
): (text: string) => unknown[] {
  const parse = jsonOfLine(options)
  return text => {
    const lines = text.split('\n')
    if (lines.at(-1) === '') lines.pop()
    const rows: unknown[] = []
    for (const [at, ended] of lines.entries()) {
      const line = ended.endsWith('\r') ? ended.slice(0, -1) : ended
      try {
        for (const row of parse(line)) rows.push(row)
      } catch (error) {
        if (!(error instanceof JsonLineError)) throw error
        drops?.dropRecord(drops.lines + at + 1, error.reason, line)
      }
    }
    if (drops !== undefined) drops.lines += lines.length
    return rows
  }
}

/** A warning about the lines that were parsed since the last call, as a topic and a text. */
export function takeJsonWarning(): readonly [string, string] | undefined {
  if (rounded === undefined) return undefined
  const { key, source } = rounded
  rounded = undefined
  return [
    `json key ${key}`,
    `key ${JSON.stringify(key)} has ${source.slice(0, 60)}, which is rounded to ${Number(source)}. { decimals: 'string' } ` +
      `keeps all digits, { decimals: 'number' } accepts the rounding`,
  ]
}

/** Carries the raw line, so that the caller can locate it in the file. */
export class JsonLineError extends SyntaxError {
  readonly line: string
  /** The message without the line. */
  readonly reason: string

  constructor(line: string, cause: SyntaxError) {
    const advice = formatAdvice(line)
    super(`${cause.message} in the line ${truncate(line, 80)}${advice}`, { cause })
    this.reason = cause.message + advice
    this.line = line
  }
}

function formatAdvice(line: string): string {
  if (/\r./.test(line))
    return '; the lines of this file end with a carriage return alone: convert these to newlines'
  if (!/^\s*(?:[[{]\s*$|\[\s*\{)/.test(line)) return ''
  return '; if the file is one JSON value over many lines, read it with sql(), or with wholeTextFiles() and JSON.parse'
}

/**
 * Parses a line of JSON. Unsafe integers become bigints, and Python's NaN and Infinity are accepted. @throws
 * JsonLineError
 * @param readsLong In a line that does not match it, long numbers are unread, and need no slow reviver.
 */
export function parseJsonLine(line: string, revive: Reviver = exact, readsLong?: RegExp): unknown {
  // An escaped key may be one of the names that `readsLong` looks for.
  const hasEscapedKey = readsLong !== undefined && line.includes('\\') && ESCAPED_KEY.test(line)
  try {
    return parsed(line, revive, hasEscapedKey ? undefined : readsLong)
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    throw new JsonLineError(line, new SyntaxError('JSON is nested deeper than the stack allows'))
  }
}

function parsed(line: string, revive: Reviver, readsLong?: RegExp): unknown {
  try {
    const isRevived =
      revive === decimalsAsText ||
      (SIXTEEN_DIGITS.test(line) && LONG_DIGITS.test(line) && readsLong?.test(line) !== false) ||
      (line.length > 15 && isDigit(line.charCodeAt(0)))
    return isRevived ? JSON.parse(line, revive) : JSON.parse(line)
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    const repaired = line.replaceAll(TEXT_OR_NO_NUMBER, withoutNames)
    if (repaired === line) throw new JsonLineError(line, error)
    try {
      return JSON.parse(repaired, revive)
    } catch {
      throw new JsonLineError(line, error)
    }
  }
}

function withoutNames(match: string): string {
  if (match.startsWith('"')) return match
  const [stand = match] = Object.entries(PLACEHOLDERS).find(([, value]) => String(value) === match) ?? []
  return stand
}

/** A reviver that restores unsafe integers and placeholders from the source text. */
function exact(_key: string, value: unknown, context?: { source?: string }): unknown {
  const source = context?.source
  if (typeof value !== 'number' || source === undefined) return value
  if (source in PLACEHOLDERS) return PLACEHOLDERS[source]
  return Number.isSafeInteger(value) || !/^-?\d+$/.test(source) ? value : BigInt(source)
}

/** A line that is just a number has nothing before it for `LONG_DIGITS` to match. */
function isDigit(code: number): boolean {
  return code >= 0x30 && code <= 0x39
}

function recordRounding(key: string, value: unknown, context?: { source?: string }): unknown {
  const revived = exact(key, value, context)
  const source = context?.source ?? ''
  if (typeof revived === 'number' && !(source in PLACEHOLDERS) && isRounded(source, revived))
    rounded ??= { key, source }
  return revived
}

function decimalsAsText(key: string, value: unknown, context?: { source?: string }): unknown {
  const source = context?.source ?? ''
  const isDecimal = typeof value === 'number' && /[.e]/i.test(source) && !(source in PLACEHOLDERS)
  return isDecimal ? source : exact(key, value, context)
}
