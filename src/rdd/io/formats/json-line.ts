import type { PieceDrops } from '../../shared/drop-report.ts'
import { isRounded } from './exact-number.ts'

/** Finds numbers that a double may not hold: 16 digits with 12 before the point, or more than any double is printed with. */
const LONG_DIGITS = /[^\d.](?:\d{12}[\d.]{4}|[\d.]{19})/
/** Matches NaN and Infinity as Python writes them. Strings are matched too, to skip their content. */
const TEXT_OR_NO_NUMBER = /"(?:[^"\\]|\\.)*"|-?\b(?:NaN|Infinity)\b/g

/** Placeholder literals for the values that JSON lacks. */
const PLACEHOLDERS: Readonly<Record<string, number>> = {
  '0e-4096': NaN,
  '1e4096': Infinity,
  '-1e4096': -Infinity,
}

/** A name that is one escaped character, such as `"\n"`. */
const ESCAPED_NAME = /"\\(?:u[\da-f]{4}|[^u])"\s*:/i
/** Matches a string, with its colon if it is a key. */
const TEXT = /"(?:[^"\\]|\\.)*"(\s*:)?/g
/** A temporary suffix for such keys during parsing. */
const KEY_SUFFIX = '\ue000\ue001'

export interface JsonOptions {
  /**
   * For numbers with a fraction or an exponent: 'string' preserves all digits. @default numbers, with a warning if
   * digits are lost
   */
  decimals?: 'number' | 'string'
  /** Adds partition columns from folder names: `year` in `/sales/year=2025/a.jsonl`. @default false */
  folderColumns?: boolean
}

type Reviver = (key: string, value: unknown, context?: { source?: string }) => unknown

/**
 * The first rounded number since `takeJsonWarning`. The caller reports it, because the line parser does not know the
 * file.
 */
let rounded: { key: string; source: string } | undefined

/** Returns the line parser of `jsonLines`, which skips empty lines. */
export function jsonOfLine({ decimals }: JsonOptions = {}): (line: string) => unknown[] {
  const revive = decimals === undefined ? recordRounding : decimals === 'string' ? decimalsAsText : exact
  return line => (line.trim() === '' ? [] : [parseJsonLine(line, revive)])
}

/** Makes the function that parses texts of whole lines for `dropMalformed`. @param drops Undefined for a sample. */
export function jsonOfLines(
  options: JsonOptions,
  drops: PieceDrops | undefined,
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
    const shown = line.length > 80 ? `${line.slice(0, 80)}…` : line
    const advice = formatAdvice(line)
    super(`${cause.message} in the line ${shown}${advice}`, { cause })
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
 */
export function parseJsonLine(line: string, revive: Reviver = exact): unknown {
  const hasEscapedName = line.includes('"\\') && ESCAPED_NAME.test(line)
  return hasEscapedName
    ? withPlainNames(parsed(withLongerNames(line), line, revive))
    : parsed(line, line, revive)
}

/** @param line For errors. */
function parsed(text: string, line: string, revive: Reviver): unknown {
  try {
    const isRevived =
      revive === decimalsAsText || LONG_DIGITS.test(text) || (text.length > 15 && isDigit(text.charCodeAt(0)))
    return isRevived ? JSON.parse(text, revive) : JSON.parse(text)
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    const repaired = text.replaceAll(TEXT_OR_NO_NUMBER, withoutNames)
    if (repaired === text) throw new JsonLineError(line, error)
    try {
      return JSON.parse(repaired, revive)
    } catch {
      throw new JsonLineError(line, error)
    }
  }
}

/**
 * Works around a bug in V8 13.6 (Node 24): after an object with the key `\`, JSON.parse reads any single escaped
 * character in that position as the same key. Longer keys are safe.
 */
function withLongerNames(line: string): string {
  return line.replaceAll(TEXT, text => {
    const end = text.lastIndexOf('"')
    return ESCAPED_NAME.test(text) ? text.slice(0, end) + KEY_SUFFIX + text.slice(end) : text
  })
}

function withPlainNames(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(withPlainNames)
  return Object.fromEntries(
    Object.entries(value).map(([name, member]) => [
      name.endsWith(KEY_SUFFIX) ? name.slice(0, -KEY_SUFFIX.length) : name,
      withPlainNames(member),
    ]),
  )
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
