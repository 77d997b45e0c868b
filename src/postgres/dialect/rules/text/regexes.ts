import { literal } from '../../../../sql/duckdb/sql-text.ts'
import { refuse } from '../../refusal.ts'
import { checked, refuseWhen, unlessNull } from '../../values/checks.ts'
import { constantOf, nullOf, Value, type Operand } from '../../values/value.ts'
import { lambda, reusing } from '../../values/variables.ts'
import type { Call, Print } from '../rule.ts'
import { namedClass } from './character-sets.ts'
import { checkSameMatch } from './longest-match.ts'
import { captureCount, matchesEmpty, RegexParser, termsOf, type Group, type Term } from './regex-parser.ts'

/** The operators and functions of regular expressions, which DuckDB runs with RE2. */

function parse(pattern: Value, flags: string): Group {
  return new RegexParser(constantOf(pattern, 'a regular expression'), flags).parse()
}

function flagsOf(flags: Value | undefined): string {
  return flags === undefined ? '' : constantOf(flags, 'a list of flags')
}

function sourceOf(term: Term): string {
  switch (term.kind) {
    case 'group':
      return `(${term.captures ? '' : '?:'}${term.branches.map(branch => branch.map(sourceOf).join('')).join('|')})`
    case 'repeat':
      return `${sourceOf(term.term)}{${term.min},${term.max === Infinity ? '' : term.max}}${term.preference === 'lazy' ? '?' : ''}`
    case 'boundary':
      return refuse('a word boundary other than around the words that ~ searches for')
    default:
      return term.source
  }
}

function printed(root: Group): string {
  return literal(`(?s)${sourceOf(root)}`)
}

/** Whether a match is sure to have a letter or digit at its start or end. */
function isWordAt(term: Term | undefined, side: 0 | -1): boolean {
  if (term?.kind === 'group') return term.branches.every(branch => isWordAt(branch.at(side), side))
  if (term?.kind === 'repeat') return term.min > 0 && isWordAt(term.term, side)
  return (
    term?.kind === 'character' &&
    (/^\[?(?:a-z|A-Z|0-9|[\p{L}\w])+\]?$/u.test(term.source) || term.source === `[${namedClass('word')}]`)
  )
}

/** RE2's word boundaries know only ASCII. A search that ignores the matched text can read the adjacent character instead. */
function withoutBoundaries(branch: Term[]): Term[] {
  return branch.map((term, at) => {
    if (term.kind !== 'boundary') return term
    const opens = at === 0 && term.source !== 'M' && isWordAt(branch[1], 0)
    const closes = at === branch.length - 1 && term.source !== 'm' && isWordAt(branch[at - 1], -1)
    return opens || closes
      ? { kind: 'anchor', source: `(?:${opens ? '^' : '$'}|[^${namedClass('word')}])` }
      : term
  })
}

export function hasMatch({ name }: Call, a: Value, pattern: Value, flags?: Value): string {
  if (pattern.facts.isNull) return unlessNull([a], nullOf('bool'))
  const root = parse(pattern, name.endsWith('*') ? 'i' : flagsOf(flags))
  const test = `regexp_matches(${a}, ${printed({ ...root, branches: root.branches.map(withoutBoundaries) })})`
  return name.startsWith('!') ? `(NOT ${test})` : test
}

/** A group's text in each match. Unlike `regexp_extract`, it is NULL where the group takes no part. */
function extracted(a: Value, root: Group, group: number): string {
  return `regexp_extract_all(${a}, ${printed(root)}, ${group})`
}

/** After an empty match, the two engines resume at different positions. */
function checkRepeatable(root: Group): void {
  if (matchesEmpty(root))
    refuse('repeating a regular expression that matches empty text', 'write + instead of *')
}

/** @param wanted The group, if the pattern has it. Otherwise the result is the whole match. */
export function firstMatch(wanted: 0 | 1): Print {
  return (_, a, pattern) => {
    const root = parse(pattern, '')
    const group = Math.min(wanted, captureCount(root))
    checkSameMatch(root, group > 0)
    return `list_extract(${extracted(a, root, group)}, 1)`
  }
}

export function matchCount(_: Call, a: Value, pattern: Value): string {
  const root = parse(pattern, '')
  checkSameMatch(root, false)
  checkRepeatable(root)
  return `len(${extracted(a, root, 0)})`
}

/** For each match, the array of its groups. */
function allGroups(a: Value, root: Group): string {
  const length = captureCount(root)
  checkSameMatch(root, length > 0)
  const lists = (length === 0 ? [0] : Array.from({ length }, (_, at) => at + 1)).map(group =>
    extracted(a, root, group),
  )
  const toArray = lambda(
    match => `[${lists.map((_, at) => `struct_extract(${match}, ${at + 1})`).join(', ')}]`,
  )
  return `list_transform(list_zip(${lists.join(', ')}), ${toArray})`
}

export function firstGroups(_: Call, a: Value, pattern: Value, flags?: Value): string {
  return `list_extract(${allGroups(a, parse(pattern, flagsOf(flags)))}, 1)`
}

export function matchRows({ type }: Call, a: Value, pattern: Value, flags?: Value): Value {
  const isGlobal = flagsOf(flags).includes('g')
  const root = parse(pattern, flagsOf(flags).replaceAll('g', ''))
  if (isGlobal) checkRepeatable(root)
  return new Value(isGlobal ? allGroups(a, root) : `list_slice(${allGroups(a, root)}, 1, 1)`, `_${type}`)
}

export function split(_: Call, a: Value, pattern: Value, flags?: Value): Value {
  const root = parse(pattern, flagsOf(flags))
  if (pattern.facts.constant === '')
    return new Value(
      reusing([a], text => `if(${text} = '', [''], string_split(${text}, ''))`),
      '_text',
    )
  checkSameMatch(root, false)
  checkRepeatable(root)
  // DuckDB searches each remainder as a text of its own.
  if (termsOf(root).some(each => each.kind === 'anchor' && each.source.includes('^')))
    refuse('splitting at a regular expression with ^')
  return new Value(`regexp_split_to_array(${a}, ${printed(root)})`, '_text')
}

export function replaced(
  { apply }: Call,
  a: Value,
  pattern: Value,
  replacement: Value,
  flags?: Value,
): string {
  const root = parse(pattern, flagsOf(flags).replaceAll('g', ''))
  const isAnchored = root.branches.every(([first]) => first?.kind === 'anchor' && first.source === '^')
  const isGlobal = flagsOf(flags).includes('g') && !isAnchored
  const { constant } = replacement.facts
  checkSameMatch(root, /\\[1-9]/.test(constant ?? ''))
  if (isGlobal && constant !== '') checkRepeatable(root)
  return apply(
    'regexp_replace',
    a,
    printed(root),
    rewriteOf(replacement, captureCount(root)),
    ...(isGlobal ? [`'g'`] : []),
  )
}

/** RE2 replaces nothing if it meets an unknown escape or a missing group. */
function rewriteOf(replacement: Value, groups: number): Operand {
  const { constant } = replacement.facts
  if (constant === undefined)
    return checked(
      replacement,
      refuseWhen(String.raw`contains(${replacement}, '\')`, 'a backslash in a computed replacement'),
    )
  return literal(
    constant.replaceAll(/\\[1-9&\\]?/g, escape => {
      if (escape.endsWith('\\')) return '\\\\'
      return Number(escape[1]) > groups ? '' : escape.replace('&', '0')
    }),
  )
}
