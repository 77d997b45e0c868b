import { types } from 'node:util'
import { asText } from '../compiler/conversions.ts'
import type { CallNode } from '../compiler/expression-tree.ts'
import { reusing } from '../tree/lambdas.ts'
import { keyword, parameter, sql, type Sql, type SqlPart, type Term } from '../tree/sql.ts'
import { checkArgument, integerArgument, wholeNumber } from './arguments.ts'
import { condition } from './conditions.ts'
import { returning, type Method, type Methods } from './method.ts'
import { checkGroup, isPattern, parsePattern, replacementText } from './patterns.ts'

const LENGTH_MAX = 2 ** 31 - 1

export const TEXT_METHODS = {
  upper: returning('text', text => sql`upper(${text})`),
  lower: returning('text', text => sql`lower(${text})`),
  trim: returning('text', text => sql`trim(${text})`),
  length: returning('integer', value => sql`CAST(length(${value}) AS INTEGER)`),
  substring(name, self, start, length = LENGTH_MAX) {
    const isPlain = length === LENGTH_MAX || (typeof start === 'number' && start >= 0)
    const formula = isPlain ? substring : clippedSubstring
    const checked = (text: Term, from: Term, count: Term): Sql =>
      formula(text, wholeNumber(name, from), wholeNumber(name, count))
    return returning('text', checked)(name, self, start, length)
  },
  padStart: padding('lpad'),
  padEnd: padding('rpad'),
  md5: returning('text', value => sql`md5(${value})`),
  sha1: returning('text', value => sql`sha1(${value})`),
  sha256: returning('text', value => sql`sha256(${value})`),
  startsWith: condition((text, prefix) => sql`prefix(${text}, ${prefix})`),
  endsWith: condition((text, suffix) => sql`suffix(${text}, ${suffix})`),
  contains: condition(contains),
  like,
  matches,
  extract,
  replace,
  split,
} satisfies Methods

/** Whether an empty list contains NULL is unknown in Spark, and false in DuckDB. */
function contains(whole: Term, part: Term): Sql {
  if (whole.shape === 'text') return sql`contains(${whole}, ${part})`
  return reusing(part, item => sql`if(${item} IS NULL, NULL, contains(${whole}, ${item}))`)
}

/** DuckDB counts position 0 as a character, and reads backwards for a negative length. Spark does neither. */
function substring(text: SqlPart, start: SqlPart, length: SqlPart): Sql {
  const first = reusing(start, position => sql`if(${position} = 0, 1, ${position})`)
  const count = reusing(length, characters => sql`if(${characters} < 0, 0, ${characters})`)
  return sql`substring(${text}, CAST(${first} AS BIGINT), CAST(${count} AS BIGINT))`
}

/** Positions before the text count towards the length, as in Spark. DuckDB ignores them if it knows a column to be ASCII. */
function clippedSubstring(text: Term, start: Term, length: Term): Sql {
  return reusing(text, whole =>
    reusing(start, position => {
      const before = sql`greatest(0, -length(${whole}) - ${position})`
      return substring(whole, sql`(${position} + ${before})`, sql`(${length} - ${before})`)
    }),
  )
}

/** SQL's functions would cut off a longer text. */
function padding(pad: 'lpad' | 'rpad'): Method {
  return (name, self, given, fill = ' ') => {
    const length = integerArgument(name, given)
    checkArgument(typeof fill === 'string' && fill !== '', name, "a text to pad with, such as '0'", fill)
    const padded = (text: Sql): Sql =>
      sql`if(length(${text}) < ${length}, ${keyword(pad)}(${text}, ${length}, ${parameter(fill)}), ${text})`
    return returning('text', value => reusing(asText(value), padded))(name, self)
  }
}

function like(name: string, self: unknown, wildcards: unknown): CallNode {
  // DuckDB optimizes only patterns without an ESCAPE clause.
  const escape = typeof wildcards === 'string' && !wildcards.includes('\\') ? sql`` : sql` ESCAPE '\\'`
  return condition((text, pattern) => sql`(${text} LIKE ${pattern}${escape})`)(name, self, wildcards)
}

function matches(name: string, self: unknown, regex: unknown): CallNode {
  const call = condition((text, pattern) => sql`regexp_matches(${text}, ${pattern})`)
  return call(name, self, isPattern(regex) ? parsePattern(regex).text : regex)
}

function extract(name: string, self: unknown, regex: unknown, given?: unknown): CallNode {
  // Otherwise the patterns are in a column.
  const parsed = isPattern(regex) ? parsePattern(regex) : undefined
  const defaultGroup = parsed?.groups.length === 0 ? 0 : 1
  const group = integerArgument(name, given ?? defaultGroup)
  if (parsed !== undefined) checkGroup(name, parsed, group)
  const call = returning('text', (text, pattern) => sql`regexp_extract(${text}, ${pattern}, ${group})`)
  return call(name, self, parsed?.text ?? regex)
}

const replaceText = returning('text', (text, search, by) => sql`replace(${text}, ${search}, ${by})`)
const replaceMatches = returning(
  'text',
  (text, search, by) => sql`regexp_replace(${text}, ${search}, ${by}, 'g')`,
)

function replace(name: string, self: unknown, search: unknown, replacement: unknown): CallNode {
  if (!types.isRegExp(search)) return replaceText(name, self, search, replacement)
  checkArgument(typeof replacement === 'string', name, 'a text as the replacement', replacement)
  const pattern = parsePattern(search)
  return replaceMatches(name, self, pattern.text, replacementText(pattern, replacement))
}

/** An empty text has one part, as in Spark. DuckDB finds none if the separator is empty too. */
const splitAtText = returning({ item: 'text' }, (text, at) =>
  reusing(text, whole => sql`if(${whole} = '', [''], string_split(${whole}, ${at}))`),
)
const splitAtMatches = returning({ item: 'text' }, (text, at) => sql`string_split_regex(${text}, ${at})`)

function split(name: string, self: unknown, separator: unknown): CallNode {
  if (!types.isRegExp(separator)) return splitAtText(name, self, separator)
  return splitAtMatches(name, self, parsePattern(separator).text)
}
