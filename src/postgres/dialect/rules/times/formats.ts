import { literal } from '../../../../sql/duckdb/sql-text.ts'
import { refuse } from '../../refusal.ts'
import { checked, failWhen, refuseWhen } from '../../values/checks.ts'
import { cast, constantOf, type Value } from '../../values/value.ts'
import type { Call } from '../rule.ts'
import { partsOf } from './intervals.ts'
import { isoYearOf, yearOf } from './units.ts'
import { instantOf, localOf, offsetText } from './zones.ts'

/** The formats of `to_char`, `to_date` and `to_timestamp`. */

type NumberField = readonly [width: number, read: (local: Value) => string]

const lastDigits = (width: number, year: typeof yearOf): NumberField => [
  width,
  a => `abs(${year(a)}) % ${10 ** width}`,
]
const decimals = (width: number): NumberField => [
  width,
  a => `microsecond(${a}) % 1000000 // ${10 ** (6 - width)}`,
]

const NUMBERS: Readonly<Record<string, NumberField>> = {
  YYYY: [4, a => `abs(${yearOf(a)})`],
  YYY: lastDigits(3, yearOf),
  YY: lastDigits(2, yearOf),
  Y: lastDigits(1, yearOf),
  IYYY: [4, a => `abs(${isoYearOf(a)})`],
  IYY: lastDigits(3, isoYearOf),
  IY: lastDigits(2, isoYearOf),
  I: lastDigits(1, isoYearOf),
  Q: [1, a => `quarter(${a})`],
  MM: [2, a => `month(${a})`],
  WW: [2, a => `(dayofyear(${a}) + 6) // 7`],
  W: [1, a => `(day(${a}) + 6) // 7`],
  IW: [2, a => `week(${a})`],
  DDD: [3, a => `dayofyear(${a})`],
  DD: [2, a => `day(${a})`],
  D: [1, a => `dayofweek(${a}) + 1`],
  ID: [1, a => `isodow(${a})`],
  J: [1, a => cast(`julian(${cast(a, 'date')})`, 'int8')],
  HH24: [2, a => `hour(${a})`],
  HH12: [2, a => `(hour(${a}) + 11) % 12 + 1`],
  MI: [2, a => `minute(${a})`],
  SS: [2, a => `second(${a})`],
  SSSS: [1, a => `hour(${a}) * 3600 + minute(${a}) * 60 + second(${a})`],
  ...Object.fromEntries([1, 2, 3, 4, 5, 6].map(width => [`FF${width}`, decimals(width)])),
}

const WORDS: Readonly<Record<string, (time: Value) => string>> = {
  MONTH: a => `monthname(${localOf(a)})`,
  MON: a => `left(monthname(${localOf(a)}), 3)`,
  DAY: a => `dayname(${localOf(a)})`,
  DY: a => `left(dayname(${localOf(a)}), 3)`,
  AM: a => `if(hour(${localOf(a)}) % 24 < 12, 'AM', 'PM')`,
  OF: a => `replace(left(${offsetText(a)}, 6), ':00', '')`,
  TZH: a => `left(${offsetText(a)}, 3)`,
  TZM: a => `substr(${offsetText(a)}, 5, 2)`,
}

const SYNONYMS: Readonly<Record<string, string>> = {
  HH: 'HH12',
  PM: 'AM',
  MS: 'FF3',
  US: 'FF6',
  SSSSS: 'SSSS',
}
/** They must not be taken for shorter fields or plain text. */
const UNSUPPORTED = 'A.D. A.M. AD B.C. BC CC FX IDDD P.M. RM TZ Y,YYY FM TM'.split(' ')
const KEYWORDS = [...Object.keys({ ...NUMBERS, ...WORDS, ...SYNONYMS }), ...UNSUPPORTED]
  .flatMap(name => [name, name.toLowerCase()])
  .concat('Month', 'Mon', 'Day', 'Dy')
  .toSorted((a, b) => b.length - a.length)
const TOKEN = new RegExp(
  String.raw`(FM|fm)?(${KEYWORDS.join('|').replaceAll('.', '[.]')})(TH|th|SP)?|"((?:\\.|[^"])*)"?|\\(")|.`,
  'gsu',
)
const OF_INTERVALS = /^(YYYY|MM|DD|HH..|MI|S+|FF.|AM)$/

interface Field {
  name: string
  written: string
  isPadded: boolean
  suffix: string | undefined
}

function tokensOf(format: Value): (Field | string)[] {
  return Array.from(
    constantOf(format, 'a format').matchAll(TOKEN),
    ([all, prefix, written, suffix, quoted, quote]) => {
      if (written === undefined) return quoted?.replaceAll(/\\(.)/gs, '$1') ?? quote ?? all
      const name = written.toUpperCase()
      if (UNSUPPORTED.includes(name) || suffix === 'SP') refuse(`${all} in the format of a time`)
      return { name: SYNONYMS[name] ?? name, written, isPadded: prefix === undefined, suffix }
    },
  )
}

export function toChar(_: Call, time: Value, format: Value): string {
  const tokens = tokensOf(format)
  const pieces = tokens.map(token => (typeof token === 'string' ? literal(token) : fieldText(token, time)))
  const text = tokens.length === 0 ? cast('NULL', 'text') : `concat(${pieces.join(', ')})`
  if (time.type !== 'interval') return `CASE WHEN isfinite(${time}) THEN ${text} END`
  const { months, days, micros } = partsOf(time)
  return checked(
    text,
    `WHEN ${time} IS NULL THEN NULL`,
    refuseWhen(
      `least(${months}, ${days}, ${micros}) < 0`,
      'to_char of a negative interval',
      'cast it to text',
    ),
  )
}

function fieldText({ name, written, isPadded, suffix }: Field, time: Value): string {
  if (time.type === 'interval' && !OF_INTERVALS.test(name)) refuse(`${written} in the format of an interval`)
  const word = WORDS[name]?.(time)
  if (word !== undefined) {
    if (name === 'OF' && !isPadded) refuse('FMOF in the format of a time')
    return inCaseOf(
      written,
      isPadded && (name === 'MONTH' || name === 'DAY') ? `rpad(${word}, 9, ' ')` : word,
    )
  }
  const [width, read] = NUMBERS[name]!
  const number = `(${read(localOf(time))})`
  const digits = `printf('%0${isPadded || name.startsWith('FF') ? width : 1}d', ${number})`
  if (suffix === undefined) return digits
  const ordinal = `coalesce(list_extract(['st', 'nd', 'rd'], if(${number} // 10 % 10 = 1, 0, ${number} % 10)), 'th')`
  return `${digits} || ${inCaseOf(suffix, ordinal)}`
}

function inCaseOf(model: string, word: string): string {
  if (model === model.toUpperCase()) return `upper(${word})`
  return model === model.toLowerCase() ? `lower(${word})` : word
}

/** The fields that can be read. A format may have one of each group. */
const READABLE = ['YYYY YY', 'MM MON MONTH', 'DD', 'HH24 HH12', 'HH24 AM', 'MI', 'SS', 'FF3 FF6'].map(group =>
  group.split(' '),
)
const MONTHS = 'january february march april may june july august september october november december'.split(
  ' ',
)
const SHORT_MONTHS = MONTHS.map(month => month.slice(0, 3))
const WORD_PATTERNS: Readonly<Record<string, string>> = {
  MONTH: MONTHS.join('|'),
  MON: SHORT_MONTHS.join('|'),
  AM: 'am|pm',
}

/** PostgreSQL also guesses at texts that do not fit the format. Those are refused. */
export function parseTime({ type }: Call, text: Value, format: Value): string {
  const tokens = tokensOf(format).filter(token => token !== '')
  const names = tokens.flatMap(token => (typeof token === 'string' ? [] : token.name))
  if (READABLE.some(group => names.filter(name => group.includes(name)).length > 1))
    refuse('a format that repeats a field')
  const pattern = literal(
    `(?i)^ *${tokens.map((token, at) => patternOf(token, tokens[at + 1])).join('')}(?:[ TZ.+-].*)?$`,
  )
  const field = (name: string, convert = (found: string) => cast(found, 'int4')): string | undefined =>
    names.includes(name)
      ? convert(`regexp_extract(${text}, ${pattern}, ${names.indexOf(name) + 1})`)
      : undefined
  const monthOf = (word: string): string =>
    `(strpos('${SHORT_MONTHS.join()}', lower(left(${word}, 3))) + 3) // 4`
  const microsOf = (digits: string): string => cast(`rpad(${digits}, 6, '0')`, 'int4')

  const year = field('YYYY') ?? field('YY', digits => `(${cast(digits, 'int4')} + 30) % 100 + 1970`) ?? 0
  const month = field('MM') ?? field('MON', monthOf) ?? field('MONTH', monthOf) ?? 1
  const date = `make_date(${year}, greatest(${month}, 1), greatest(${field('DD') ?? 1}, 1))`
  const halfDayHour = field('HH12') ?? (names.includes('AM') ? 0 : 12)
  const hour =
    field('HH24') ?? `${halfDayHour} % 12 + ${field('AM', word => `if(lower(${word}) = 'pm', 12, 0)`) ?? 0}`
  const minute = field('MI') ?? 0
  const second = field('SS') ?? 0
  const micros = field('FF3', microsOf) ?? field('FF6', microsOf) ?? 0
  const isInvalid = `${halfDayHour} NOT BETWEEN 1 AND 12 OR ${hour} > 23 OR ${minute} > 59 OR ${second} > 59`
  return checked(
    type === 'date'
      ? date
      : instantOf(`${date} + make_time(${hour}, ${minute}, ${second}) + to_microseconds(${micros})`),
    `WHEN ${text} IS NULL THEN NULL`,
    refuseWhen(`NOT regexp_matches(${text}, ${pattern})`, `a text that does not fit the format ${format}`),
    failWhen(isInvalid, 'datetimeOverflow', 'date/time field value out of range', text),
  )
}

function patternOf(token: Field | string, next: Field | string | undefined): string {
  if (typeof token === 'string') {
    if (/^[-/.,:_ ]$/.test(token)) return '[-/.,:_ ] *'
    return /^\p{L}+$/u.test(token) ? token : refuse(`reading "${token}" in the format of a time`)
  }
  const { name, written, isPadded, suffix = '' } = token
  const isJoined = typeof next === 'object' && next.name in NUMBERS
  if (!READABLE.flat().includes(name) || suffix !== '' || (isJoined && !isPadded))
    refuse(`reading ${written}${suffix} in this format of a time`)
  return `(${WORD_PATTERNS[name] ?? `[0-9]{${isJoined ? '' : '1,'}${NUMBERS[name]![0]}}`})`
}
