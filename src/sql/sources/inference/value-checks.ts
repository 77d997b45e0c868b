import { containsKind, isScalar, TIMESTAMP, VARCHAR, type DataType } from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { castOperand, hasCastOperand, ZONE_AFTER_MINUTES } from '../../conversions/time-casts.ts'
import { identifier, literal } from '../../duckdb/sql-text.ts'
import type { TypedCheck } from '../../duckdb/typed-plan.ts'
import { nestedColumns, type Leaf } from './nested-types.ts'
import { typeFamily } from './type-families.ts'

/**
 * The SQL that converts a value of a file to the type of its column, and checks that it stays the same. DuckDB's readers alone
 * turn 007 into 7 and 1.5 into 2, and drop the offset of a time. The planner checks its sample by the same rules as tasks.
 */

/** A value that fits has the verdict NULL. A suspect one gives a warning, and a changed one fails the query. */
export const SUSPECT = 1
export const CHANGED = 2

type Verdict = typeof SUSPECT | typeof CHANGED | 'NULL'
/** The first condition that holds decides. Cheap ones that settle most values come first. */
type Rules = [condition: string, verdict: Verdict][]

export const PLAIN_NUMBER = String.raw`\s*-?(?:(?:0|[1-9]\d*)(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?\s*`
export const ISO_DATE = String.raw`\s*\d{4}[-/]\d\d?[-/]\d\d?`
/** 1.000 is an integer whether its point is decimal or separates thousands. */
export const WHOLE_THOUSANDS = String.raw`\s*-?[1-9]\d{0,2}\.000`
/** 9,50 and 25/03/2024, which sort wrongly as text as well. */
const LOCAL_VALUE = String.raw`\s*-?\d[\d.]*,\d+(?:\.\d+)?\s*|\s*\d\d?[-./]\d\d?[-./]\d{4}(?: \d.*)?`
/** Above this, a DOUBLE loses cents or the last digits of an id, not just the end of a long fraction. */
const EXACT_MAX = '1e13'
/** For lookup tables of the integer nearest to 0 for each text length, which are cheaper than pow(). */
const POWERS = Array.from({ length: 19 }, (_, zeros) => 10n ** BigInt(zeros))
const LEAST_BY_LENGTH = `[0, ${POWERS.slice(1).join(', ')}]`
const NEGATIVE_BY_LENGTH = `[-1, ${POWERS.map(power => -power).join(', ')}]`
const EARLIEST = `'1000-01-01'`
/** The parameter of lambdas. */
const ELEMENT = '__e'

export function matches(text: string, pattern: string): string {
  return `regexp_full_match(${text}, ${literal(pattern)})`
}

/** Whether a text is written like a number or a date. */
export function looksTyped(text: string): string {
  return matches(text, String.raw`${PLAIN_NUMBER}|${ISO_DATE}(?:[ T]\d.*)?|${LOCAL_VALUE}`)
}

/** The text of a number with a decimal point and no thousands separator. */
export function plainText({ marks }: Pick<TypedCheck, 'marks'>, raw: string): string {
  if (marks === undefined) return raw
  const ungrouped = marks.thousands === '' ? raw : `replace(${raw}, ${literal(marks.thousands)}, '')`
  // Swapping both makes a stray point fail to parse.
  return marks.decimal === ',' ? `translate(${ungrouped}, ',.', '.,')` : ungrouped
}

/** SQL that yields NULL if the text is not valid for the type. */
export function parsed(check: Pick<TypedCheck, 'type' | 'format' | 'marks'>, raw: string): string {
  const { type, format } = check
  if (!isScalar(type)) return parsedNested(type, raw)
  const operand =
    format === undefined ? castOperand(plainText(check, raw), VARCHAR, type) : parsedBy(format, raw, type)
  return `TRY_CAST(${operand} AS ${sqlName(type)})`
}

function parsedBy(format: string, raw: string, to: DataType): string {
  const withOffset = (text: string): string =>
    format.endsWith('%z') ? `regexp_replace(${text}, 'Z$', '+00')` : text
  const time = (text: string): string => `try_strptime(${withOffset(text)}, ${literal(format)})`
  if (!format.includes('%n')) return time(raw)
  // With a zone, the function itself rounds to microseconds.
  if (/%z/i.test(format)) return time(String.raw`regexp_replace(${raw}, '(59\.999999)\d+', '\1')`)
  return castOperand(time(raw), { ...TIMESTAMP, unit: 'ns' }, to)
}

/** A nested value whose texts at the paths of these leaves are ready for a cast to the leaves' types. */
export function withCastOperands(
  value: string,
  leaves: readonly Pick<Leaf, 'path' | 'type'>[],
  depth = 0,
): string {
  const own = leaves.find(({ path }) => path.length === depth)
  if (own !== undefined) return castOperand(value, VARCHAR, own.type)
  const times = leaves.filter(({ type }) => hasCastOperand(type))
  const item = `${ELEMENT}${depth}`
  const steps = Map.groupBy(times, ({ path }) => path[depth]!)
  const below = (part: string): string => withCastOperands(part, times, depth + 1)
  if (steps.size === 0) return value
  if (steps.has('[]')) return `list_transform(${value}, lambda ${item}: ${below(item)})`
  if (steps.has('{}'))
    return `map(map_keys(${value}), list_transform(map_values(${value}), lambda ${item}: ${below(item)}))`
  const fields = Array.from(
    steps,
    ([step, inner]) =>
      `${identifier(step.slice(1))} := ${withCastOperands(field(value, step), inner, depth + 1)}`,
  )
  return `CASE WHEN ${value} IS NOT NULL THEN struct_update(${value}, ${fields.join(', ')}) END`
}

/** A list, map or struct in CSV. DuckDB's cast also takes JSON, but not for a map, and reads the `\n` in its strings as `n`. */
function parsedNested(type: DataType, raw: string): string {
  const needsJson = containsKind(type, 'map') ? 'true' : `contains(${raw}, '\\')`
  // JSON's numbers would pass through doubles, so they get quotes: {"a":0.10} becomes {"a":"0.10"}.
  const json =
    containsKind(type, 'decimal') && !containsKind(type, 'json')
      ? String.raw`regexp_replace(${raw}, '"((?:[^"\\]|\\.)*)"|(-?\d[-+.\deE]*)', '"\1\2"', 'g')`
      : raw
  const { leaves, mapped } = nestedColumns([{ name: '', type }])
  const withTexts = sqlName(mapped(leaf => (hasCastOperand(leaf.type) ? VARCHAR : leaf.type))[0]!.type)
  const hasTimes = leaves.some(leaf => hasCastOperand(leaf.type))
  // TRY_CAST would turn only the faulty element into NULL.
  const tried = (value: string): string =>
    `TRY((${hasTimes ? withCastOperands(`${value}::${withTexts}`, leaves) : value})::${sqlName(type)})`
  return `coalesce(CASE WHEN ${needsJson} AND json_valid(${raw}) THEN ${tried(`${json}::JSON`)} END, ${tried(raw)})`
}

/**
 * @param raw The value as read, at the end of the check's path.
 * @param value The same value, converted to the table's type.
 * @param isLenient Unparsable text passes this check.
 */
export function leafVerdict(check: TypedCheck, raw: string, value: string, isLenient = false): string {
  const rules = rulesOf(check, raw, value)
  const isParsed = check.kind === 'parsed'
  const unparsed = isParsed && !isLenient ? `CASE WHEN ${raw} IS NOT NULL THEN ${CHANGED} END` : 'NULL'
  const cases = rules.map(([condition, verdict]) => `WHEN ${condition} THEN ${verdict}`)
  return `CASE WHEN ${isParsed ? value : raw} IS NULL THEN ${unparsed} ${cases.join(' ')} END`
}

/** The worst verdict on the values at the check's path. @param raw @param value The whole column, as for `leafVerdict`. */
export function verdictOf(check: TypedCheck, raw: string, value: string, isLenient: boolean): string {
  if (!check.path.every(isField)) {
    const verdict = leafVerdict(check, ELEMENT, parsed(check, ELEMENT), isLenient)
    return `list_max(${transformed(leavesAt(check.path, raw), verdict)})`
  }
  return leafVerdict(check, check.path.reduce(field, raw), check.path.reduce(field, value), isLenient)
}

/** The list of all values at a path. Its lambdas are chained, because DuckDB binds nested ones in exponential time. */
export function leavesAt(path: readonly string[], raw: string): string {
  let list: string | undefined
  let value = raw
  for (const step of path) {
    if (isField(step)) value = field(value, step)
    else {
      list =
        list === undefined ? elements(value, step) : `flatten(${transformed(list, elements(value, step))})`
      value = ELEMENT
    }
  }
  return list === undefined ? `[${value}]` : transformed(list, value)
}

function transformed(list: string, value: string): string {
  return value === ELEMENT ? list : `list_transform(${list}, lambda ${ELEMENT}: ${value})`
}

function isField(step: string): boolean {
  return step.startsWith('.')
}

function field(struct: string, step: string): string {
  return `struct_extract(${struct}, ${literal(step.slice(1))})`
}

function elements(collection: string, step: string): string {
  return step === '{}' ? `map_values(${collection})` : collection
}

function rulesOf(check: TypedCheck, raw: string, value: string): Rules {
  const { kind, type, format } = check
  switch (kind) {
    case 'empty':
      return [[type.kind === 'json' ? 'true' : looksTyped(raw), SUSPECT]]
    case 'double':
      return [[check.mayRound ? 'false' : `abs(${raw}) >= ${2 ** 53} AND isfinite(${raw})`, SUSPECT]]
    case 'widened': {
      // Through text, the DOUBLE 0.1 converts to exactly the DECIMAL 0.1.
      const back = `TRY_CAST(${value}${type.kind === 'decimal' ? '::VARCHAR' : ''} AS ${sqlName(type)})`
      return [[`${back} IS DISTINCT FROM ${raw}`, CHANGED]]
    }
    case 'parsed': {
      if (format !== undefined)
        return [[`${value} < ${EARLIEST} AND NOT ${matches(raw, '.*\\d{4}.*')}`, CHANGED]]
      const typeRules = check.isDeclared ? declaredRules : inferredRules
      return [...groupingRules(check, raw), ...typeRules(check, plainText(check, raw), value)].filter(
        ([, verdict]) => verdict !== SUSPECT || check.mayRound !== true,
      )
    }
  }
}

/** Where points separate thousands, 1.5 is not 15. */
function groupingRules({ marks }: TypedCheck, raw: string): Rules {
  if (!marks?.thousands) return []
  const mark = `\\Q${marks.thousands}\\E`
  const grouped = matches(raw, String.raw`\s*[-+]?\d{1,3}(?:${mark}\d{2,3})*${mark}\d{3}(?:\D\d*)?\s*`)
  return [[`contains(${raw}, ${literal(marks.thousands)}) AND NOT ${grouped}`, CHANGED]]
}

/** A declared type says that 007 is a number and that a DATE needs no time, but not that 1.9 is 2, or that 25/03/24 is in the year 25. */
function declaredRules({ type, marks }: TypedCheck, text: string, value: string): Rules {
  const family = typeFamily(type)
  if (family === 'integer') {
    const mayHaveFraction = `contains(${text}, '.') OR contains(${text}, '-')`
    const mayBeThousands = `suffix(${text}, '.000') AND ${matches(text, WHOLE_THOUSANDS)}`
    return [
      [`(${mayHaveFraction}) AND TRY_CAST(${text} AS DOUBLE) % 1 <> 0`, CHANGED],
      [marks === undefined ? mayBeThousands : 'false', CHANGED],
    ]
  }
  if (family !== 'time') return []
  const hasOffset = matches(text, String.raw`.*:[\d.]+\s*[+-][0:]*[1-9].*`)
  return [
    [`${value} < ${EARLIEST} AND ${matches(text, String.raw`\s*\d\d?\D.*`)}`, CHANGED],
    [isSameType(type, TIMESTAMP) ? `strlen(${text}) > 19 AND ${hasOffset}` : 'false', SUSPECT],
  ]
}

function inferredRules(
  { type, isWallClock, refusesNanoseconds }: TypedCheck,
  text: string,
  value: string,
): Rules {
  const length = `strlen(${text})`
  // 007.5, -007.5 and phone numbers. The first comparison rules out most values.
  const isPhone = `${text} < ',' AND ${matches(text, String.raw`\+\d{7,}`)}`
  const code: Rules[number] = [
    `${text} < '0:' AND (${text} >= '00' OR ${text} BETWEEN '-00' AND '-0:' OR ${isPhone})`,
    CHANGED,
  ]
  const nanoseconds: Rules[number] = [
    matches(text, String.raw`.*\.\d{6}0*[1-9].*`),
    refusesNanoseconds ? CHANGED : SUSPECT,
  ]
  const time = String.raw`\d\d?:\d\d?(?::\d\d?(?:\.\d*)?)?`
  switch (type.kind) {
    case 'integer':
      return [
        // The number has as many digits as the text has characters. From 0xF4240 on, so may a hexadecimal one.
        [`${value} >= ${LEAST_BY_LENGTH}[${length}] AND (${value} < 1000000 OR ${text} >= '1')`, 'NULL'],
        [`${value} <= ${NEGATIVE_BY_LENGTH}[${length}]`, 'NULL'],
        // 1.000 may be a thousand, and +4930123 is a phone number.
        [matches(text, String.raw`\s*(?:-?(?:0|[1-9]\d*)|\+\d{1,6})(?:\.(?:0{0,2}|0{4,}))?\s*`), 'NULL'],
        [`NOT ${matches(text, String.raw`\s*-?\d(?:\.\d+)?[eE]\+?\d+\s*`)}`, CHANGED],
        [`TRY_CAST(${text} AS DOUBLE) <> ${value}`, CHANGED],
      ]
    case 'float': {
      const digits = (number: string): string =>
        `trim(translate(split_part(${number}, 'e', 1), '.-+ ', ''), '0')`
      const printed = `printf('%.' || least(strlen(${digits(text)}), 400) - 1 || 'e', ${value})`
      return [
        code,
        // 1e400 is not infinity, and 1e-400 is not 0.
        [`(${value} = 0 OR isinf(${value})) AND ${matches(text, '[^eE]*[1-9][^eE]*[eE].*')}`, CHANGED],
        [`${length} <= 15`, 'NULL'],
        // Programs print a DOUBLE with 17 digits, with an exponent, or with as many of its exact digits as they like.
        [`abs(${value}) < ${EXACT_MAX} AND strlen(ltrim(${text}, '-0.')) <= 18`, 'NULL'],
        [`contains(${text}, 'e') OR contains(${text}, 'E')`, 'NULL'],
        [`${digits(text)} = ${digits(`${value}::VARCHAR`)}`, 'NULL'],
        [`${digits(text)} = ${digits(printed)}`, 'NULL'],
        [`abs(${value}) >= ${EXACT_MAX}`, CHANGED],
        ['true', SUSPECT],
      ]
    }
    case 'boolean':
      return [[`${text} <> 'true' AND ${text} <> 'false'`, CHANGED]]
    case 'date':
      return [
        [`${length} = 10 AND ${value} >= ${EARLIEST}`, 'NULL'],
        [
          `NOT ${matches(text, String.raw`${ISO_DATE}(?:[ T]00:00(?::00(?:\.0*)?)?Z?)?\s*|-?infinity`)}`,
          CHANGED,
        ],
      ]
    case 'time':
      return [[`${length} <= 8`, 'NULL'], [`NOT ${matches(text, `\\s*${time}\\s*`)}`, CHANGED], nanoseconds]
    case 'timestamp': {
      if (type.unit === 'ns') return [[`NOT ${matches(text, `${ISO_DATE}(?:[ T]${time})?\\s*`)}`, CHANGED]]
      const fits = (chars: number, unit: number): string =>
        `${length} <= ${chars} AND epoch_us(${value}) % ${unit} <> 0`
      const utc = String.raw`\s*(?:Z|UTC|[+-]00(?::?00)?)?\s*`
      const isShifted = `(suffix(${text}, 'Z') OR contains(${text}, '+')) AND TRY_CAST(${text} AS TIMESTAMPTZ) <> ${value}`
      return [
        [`${value} < ${EARLIEST} AND NOT ${matches(text, `${ISO_DATE}.*|-infinity`)}`, CHANGED],
        [isWallClock ? isShifted : 'false', CHANGED],
        // Too short for both a fraction and an offset.
        [`${length} <= 21`, 'NULL'],
        [`NOT isfinite(${value}) OR ${fits(24, 100_000)} OR ${fits(26, 1_000)}`, 'NULL'],
        [`NOT ${matches(text, `${ISO_DATE}[ T]${time}${utc}`)}`, CHANGED],
        nanoseconds,
      ]
    }
    case 'timestamptz':
      return [
        [`${value} < ${EARLIEST} AND NOT ${matches(text, `${ISO_DATE}.*|-infinity`)}`, CHANGED],
        [
          `${text} NOT LIKE '_____________:__:%' AND regexp_matches(${text}, ${literal(ZONE_AFTER_MINUTES.source)})`,
          CHANGED,
        ],
        [`${length} <= 26`, 'NULL'],
        nanoseconds,
      ]
    case 'decimal':
      return [code, [`NOT ${matches(text, String.raw`\s*-?\d*(?:\.\d{0,${type.scale}}0*)?\s*`)}`, CHANGED]]
    default:
      // Only the types of `isCheckedType` are inferred and parsed.
      return []
  }
}
