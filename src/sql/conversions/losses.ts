import {
  containsKind,
  isAnyTimestamp,
  isDateOrTimestamp,
  isInstant,
  isNumeric,
  isScalar,
  scaleOf,
  type DataType,
} from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { isUtcMidnight } from '../duckdb/values/instants.ts'
import { literal } from '../duckdb/sql-text.ts'
import type { Conversion } from './conversion.ts'
import { hasIgnoredEnding, hasNanoseconds, IGNORED_ENDING, OFFSET } from './time-casts.ts'

/**
 * What DuckDB's casts lose without an error, how to check a value for it, and what each way of converting does about it.
 * A cast that is written in SQL is not among these ways: it keeps DuckDB's result, except for `century` and `endingOfTime`.
 */

/**
 * - `write`: a value goes into a table's column
 * - `alter`: ALTER without USING, or `mergeSchema`, changes the type of a stored value
 * - `cast`, `parseJson`: those methods of a DataFrame
 * - `comparison`: a constant or parameter takes the type of the value beside it
 * - `union`: a DataFrame gives several values one type, as in `unionByName`, `coalesce` or arithmetic
 */
export type Way = 'write' | 'alter' | 'cast' | 'parseJson' | 'comparison' | 'union'

/** `avoid` converts by other means, which keep the value. `warn-by-type` does not look at the values. */
type Response = 'refuse' | 'warn' | 'warn-by-type' | 'avoid'

export interface Loss {
  applies: (from: DataType, to: DataType) => boolean
  /** SQL that is true for a value that suffers it. */
  occurs: (conversion: Conversion) => string
  /** Each text that suffers it matches this, so other constants need no check. */
  pattern?: RegExp
  /** The result is the nearest value below, so `<=` and `>` are not affected. */
  roundsDown?: true
  /** The other ways accept it. */
  ways: Partial<Record<Way, Response>>
  /** What a message says after the value. */
  reasons?: Partial<Record<Way, string>>
}

/** 01067, +15550101, 12E3 and 2026_01. Two digits such as 03 are left out, because months, days and hours are written so. */
const CODE = /^\s*(?:0\d\d|\+\d{7,}\s*$|\d{2,}[eE]\d+\s*$|\d+_\d)/
const FRACTION = /^\s*[+-]?\d*(?:\.\d*[1-9]|[\d.]+[eE]-)/
const SHORT_YEAR = /^\s*\d\d?[-/\\ ]\d\d?[-/\\ ]\d/
const TWO_DATES = /^\s*\d{4}[-/]\d\d?[-/]\d\d?\D.*\d{4}[-/]\d/
const ZONED_DAY = /^\s*\d{4}-\d\d-\d\d ?(?:Z|[+-][\d:]+)\s*$/
const TIME_OF_DAY = /\d[ T][0:.]*[1-9]/
const NANOSECONDS = /\.\d{6}\d*[1-9]/
/** The relative error allowed when casting a float to a decimal: a few ULPs. By bits. */
const TOLERANCES = { 32: 2e-7, 64: 2e-15 } as const

const NOT_STORED = { write: 'refuse', alter: 'refuse' } as const

export const LOSSES = {
  /** '007' → 7 */
  code: {
    applies: fromText(isNumeric),
    // The first tests rule out most values, for less than the pattern costs.
    occurs: ({ value }) =>
      `(${value} < '1' OR contains(${value}, 'E') OR contains(${value}, 'e') OR contains(${value}, '_')) AND ${matches(value, CODE)}`,
    ways: NOT_STORED,
    reasons: { write: 'is a code that would lose a leading zero or another character, unless you cast it' },
  },
  /** '1.5' → 2 */
  fractionOfText: {
    applies: fromText(to => to.kind === 'integer'),
    occurs: hasMorePlaces,
    pattern: FRACTION,
    ways: { ...NOT_STORED, parseJson: 'refuse', comparison: 'avoid' },
    reasons: {
      parseJson: 'is no integer: parse it as DOUBLE',
      comparison: 'is rounded: give it as a number',
    },
  },
  /** '1.234' → 1.23 */
  placesOfText: {
    applies: fromText(to => to.kind === 'decimal'),
    occurs: hasMorePlaces,
    pattern: FRACTION,
    ways: { ...NOT_STORED, comparison: 'avoid' },
    reasons: { comparison: 'is rounded: give it as a number' },
  },
  /** '1e400' → Infinity */
  overflow: {
    applies: fromText(to => to.kind === 'float'),
    occurs: ({ value, result }) => `isinf(${result}) AND NOT contains(lower(${value}), 'inf')`,
    ways: NOT_STORED,
  },
  /** '9007199254740993' → 9007199254740992. Sums of integers are stored as decimals without places. */
  wholeDigits: {
    applies: (from, to) =>
      to.kind === 'float' && (from.kind === 'text' || (from.kind === 'decimal' && from.scale === 0)),
    occurs({ value, result }) {
      // JSON spells a large double as its shortest digits, followed by zeros.
      const wholes = `TRY_CAST(${result} AS HUGEINT), TRY_CAST(${result}::VARCHAR AS DECIMAL(38,0))::HUGEINT`
      return `${matches(`${value}::VARCHAR`, /^\s*[+-]?\d+\s*$/)} AND TRY_CAST(${value} AS HUGEINT) NOT IN (${wholes})`
    },
    ways: NOT_STORED,
  },
  /** '0.12345678901234567891' → 0.12345678901234568 */
  lastDigitsOfText: {
    applies: fromText(isNumeric),
    occurs: ({ value, result }) => `${digitsOf(value)} <> ${digitsOf(`${result}::VARCHAR`)}`,
    ways: { alter: 'refuse' },
  },

  /** '22/01/26' → 0022-01-26 */
  century: {
    applies: fromText(isDateOrTimestamp),
    occurs: ({ value }) => `${value} NOT LIKE '____-__-%' AND ${matches(value, SHORT_YEAR)}`,
    pattern: SHORT_YEAR,
    ways: { ...NOT_STORED, cast: 'refuse', parseJson: 'refuse', comparison: 'refuse' },
    reasons: {
      write: `has no year of four digits: give its format, as in strptime(text, '%d/%m/%y') or a DataFrame's parseDate()`,
      cast: `has no year of four digits: give its format, as in parseDate('%d/%m/%y')`,
      parseJson: 'has no year of four digits: declare it as VARCHAR, and give its format to parseDate()',
      comparison: 'has no year of four digits: write it as YYYY-MM-DD',
    },
  },
  /** '2026-01-22,2026-01-23' → 2026-01-22. The cast to DATE ignores whatever follows the day. */
  secondDate: {
    applies: fromText(to => to.kind === 'date'),
    occurs: ({ value }) => matches(value, TWO_DATES),
    pattern: TWO_DATES,
    ways: { comparison: 'refuse' },
    reasons: { comparison: 'loses all but its first date: give each date as a value of its own' },
  },
  /** '2026-01-22 +02', as which JDBC sends a date → an error */
  zoneOfDay: {
    applies: fromText(to => to.kind === 'date'),
    occurs: ({ value }) => matches(value, ZONED_DAY),
    pattern: ZONED_DAY,
    ways: { comparison: 'avoid' },
    reasons: { comparison: 'cannot have a zone: give only the day' },
  },
  /** '2026-01-22 10:00:00' → 2026-01-22 */
  timeOfText: {
    applies: fromText(to => to.kind === 'date'),
    occurs: ({ value, result }) => `${result} <> TRY_CAST(${value} AS TIMESTAMP)`,
    pattern: TIME_OF_DAY,
    roundsDown: true,
    ways: { ...NOT_STORED, comparison: 'warn' },
    reasons: { comparison: 'loses its time of day: give only the day, or cast the text to TIMESTAMP' },
  },
  /** '… 10:00:00.0000001' → 10:00:00 */
  nanosecondsOfText: {
    applies: fromText(to => isDateOrTimestamp(to) && !hasNanoseconds(to)),
    occurs: ({ value }) => matches(value, NANOSECONDS),
    pattern: NANOSECONDS,
    roundsDown: true,
    ways: { ...NOT_STORED, comparison: 'refuse' },
    reasons: { comparison: 'loses its nanoseconds: give at most six digits after the point' },
  },
  /** '… 10:00:00+02:00' → 10:00:00 in UTC */
  offsetOfInstant: {
    applies: fromText(isInstant),
    occurs: ({ value }) => matches(value, OFFSET),
    pattern: OFFSET,
    ways: { ...NOT_STORED, cast: 'avoid', parseJson: 'avoid', comparison: 'avoid' },
  },
  /** '… 10:00:00+02:00' → 10:00:00 in every zone */
  offsetOfWallClock: {
    applies: fromText(to => to.kind === 'timestamp' && !isInstant(to) && !hasNanoseconds(to)),
    occurs: ({ value }) => matches(value, OFFSET),
    pattern: OFFSET,
    ways: { ...NOT_STORED, comparison: 'warn' },
    reasons: { comparison: 'loses its offset: omit that, or cast the text to TIMESTAMPTZ for the instant' },
  },
  /** '… 10:00:00+02:00' → 10:00:00 as a TIMESTAMP_NS, which Shoal converts to UTC */
  offsetOfNanoseconds: {
    applies: fromText(hasNanoseconds),
    occurs: ({ value }) => matches(value, OFFSET),
    pattern: OFFSET,
    ways: { comparison: 'avoid' },
    reasons: { comparison: 'loses its offset: give the time in UTC' },
  },
  /** '… 10:00:00 PM' → 10:00:00. The other ways fail in `castOperand`. */
  endingOfTime: {
    applies: fromText(to => to.kind === 'timestamp'),
    occurs: ({ value }) => hasIgnoredEnding(value),
    pattern: IGNORED_ENDING,
    ways: { comparison: 'refuse' },
    reasons: {
      comparison: 'would lose what follows its time: parse it with strptime(), or cast it to TIMESTAMPTZ',
    },
  },

  /** '["a\nb"]' → [anb]. The cast has a syntax of its own, which reads most JSON, but no object as a map. */
  jsonSyntax: {
    applies: fromText(to => !isScalar(to)),
    occurs: ({ value, to }) =>
      containsKind(to, 'map') ? `json_valid(${value})` : `contains(${value}, '\\') AND json_valid(${value})`,
    ways: { write: 'avoid', alter: 'avoid', cast: 'avoid' },
  },
  /** 0.123456789012345678 in JSON → '0.12345678901234568' */
  jsonDigits: {
    applies: (from, to) => from.kind === 'json' && containsKind(to, 'text', 'json', 'decimal', 'integer'),
    // Of 16 digits, at least 8 are on one side of the point.
    occurs: ({ value }) => matches(value, /\d\.\d{8}|\d{8}\.\d|\d{16}[eE]/),
    ways: { alter: 'avoid', parseJson: 'avoid' },
  },

  /** 0.0049 → 0.00 */
  places: {
    applies: (from, to) => to.kind === 'decimal' && scaleOf(from) > to.scale,
    occurs: doesNotReturn,
    ways: { ...NOT_STORED, union: 'avoid' },
  },
  /** The DOUBLE 1.234 → 1.23, but not 0.1 + 0.2 → 0.30 */
  placesOfFloat: {
    applies: (from, to) => from.kind === 'float' && to.kind === 'decimal',
    occurs: ({ value, result, from }) =>
      `abs(${result}::DOUBLE - ${value}::DOUBLE) > abs(${value}::DOUBLE) * ${TOLERANCES[isFloat32(from) ? 32 : 64]}`,
    ways: NOT_STORED,
  },
  /** 1234567.89 → the FLOAT 1234567.875 */
  digitsInFloat: {
    applies: (from, to) =>
      isFloat32(to) && (from.kind === 'decimal' || (from.kind === 'integer' && from.bits > 16)),
    occurs: doesNotReturn,
    ways: { union: 'avoid' },
  },
  /** An integer beyond 2^53 → a number that it shares with its neighbours */
  unsafeInteger: {
    applies: (from, to) => from.kind === 'integer' && from.bits > 32 && to.kind === 'float',
    occurs: ({ result }) => `abs(${result}) > ${Number.MAX_SAFE_INTEGER}`,
    ways: { union: 'refuse' },
    reasons: { union: 'is beyond 2^53 and does not fit a number' },
  },
  /** An instant → its day. Midnight UTC is how a `Date` holds a day. */
  timeOfInstant: {
    applies: (from, to) => from.kind === 'timestamptz' && to.kind === 'date',
    occurs: ({ value, result }) => `NOT (${isUtcMidnight(value)} OR ${result} = ${value})`,
    ways: NOT_STORED,
  },
  /** 10:00:00.0000001 → 10:00:00 */
  nanoseconds: {
    applies: (from, to) => hasNanoseconds(from) && isAnyTimestamp(to),
    occurs: ({ value }) => `epoch_ns(${value}) % 1000 <> 0`,
    ways: NOT_STORED,
  },
  /** The DOUBLE 0.1 → the nearest FLOAT; a time that the clocks skip → the next hour */
  approximation: {
    applies: isApproximate,
    occurs: doesNotReturn,
    ways: { alter: 'refuse' },
  },
  /** 1.5 → 2, 2 → true, 16777217 → 16777216, a timestamp → its day */
  otherChange: {
    applies: (from, to): boolean =>
      from.kind !== 'text' &&
      ![isApproximate, LOSSES.places.applies, LOSSES.timeOfInstant.applies].some(test => test(from, to)),
    occurs: doesNotReturn,
    ways: NOT_STORED,
  },

  /** 9 → '9', which is greater than '100' */
  order: {
    applies: (from, to) => (isNumeric(from) || from.kind === 'boolean') && to.kind === 'text',
    occurs: () => 'true',
    ways: { write: 'warn-by-type' },
  },
  /** true → 1 */
  truth: {
    applies: (from, to) => from.kind === 'boolean' && isNumeric(to),
    occurs: () => 'true',
    ways: { write: 'warn-by-type' },
  },
} satisfies Record<string, Loss>

/** The same number in a spelling that is no `code`. Other texts stay as they are. */
export function withoutCode(text: string): string {
  if (!CODE.test(text)) return text
  return text
    .replace(/(?<=\d)_(?=\d)/g, '')
    .replace(/^\s*\+?0*(?=\d)/, '')
    .replace(/(?<=^\d+)e/i, '.0e')
}

/** The losses between two types to which a way of converting has this response. */
export function lossesOf(
  { from, to }: Pick<Conversion, 'from' | 'to'>,
  way: Way,
  response: Response,
): Loss[] {
  return Object.values<Loss>(LOSSES).filter(loss => loss.ways[way] === response && loss.applies(from, to))
}

function fromText(isTarget: (to: DataType) => boolean): Loss['applies'] {
  return (from, to) => from.kind === 'text' && isTarget(to)
}

function isFloat32(type: DataType): boolean {
  return type.kind === 'float' && type.bits === 32
}

/** Whether even ordinary values may differ after a cast there and back. */
function isApproximate(from: DataType, to: DataType): boolean {
  const areFloats = from.kind === 'float' && to.kind === 'float'
  return areFloats || areFloatAndDecimal(from, to) || (isAnyTimestamp(from) && isAnyTimestamp(to))
}

function areFloatAndDecimal(...types: DataType[]): boolean {
  return types.some(({ kind }) => kind === 'float') && types.some(({ kind }) => kind === 'decimal')
}

/** The cast back gives another value. Beside a decimal, a float stands for its shortest digits. */
function doesNotReturn({ value, result, from, to }: Conversion): string {
  return `TRY_CAST(${result}${areFloatAndDecimal(from, to) ? '::VARCHAR' : ''} AS ${sqlName(from)}) <> ${value}`
}

/** Doubles compare numbers with exponents, and the pattern finds fractions that are too long for a double. */
function hasMorePlaces({ value, result, to }: Conversion): string {
  const longer = new RegExp(String.raw`\.\d{${scaleOf(to)}}\d*[1-9]\d*\s*$`)
  return `TRY_CAST(${value} AS DOUBLE) <> ${result}::VARCHAR::DOUBLE OR (contains(${value}, '.') AND ${matches(value, longer)})`
}

function digitsOf(text: string): string {
  return `trim(regexp_replace(${text}, '[eE].*|[^0-9]', '', 'g'), '0')`
}

function matches(text: string, pattern: RegExp): string {
  return `regexp_matches(${text}, ${literal(pattern.source)})`
}
