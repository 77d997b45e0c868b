import { failure } from '../../../errors.ts'
import { refuse } from '../../refusal.ts'
import { escaped, namedClass, otherCases, range } from './character-sets.ts'

/** The `source` of a character is valid in both RE2 and JavaScript. That of a boundary is its letter. */
export type Term =
  | { kind: 'character' | 'anchor' | 'boundary'; source: string }
  | { kind: 'repeat'; term: Term; min: number; max: number; preference: 'greedy' | 'lazy' | 'none' }
  | Group

export interface Group {
  kind: 'group'
  branches: Term[][]
  captures: boolean
}

const REPEAT_MAX = 255
const DEPTH_MAX = 50
const SHORTHANDS: Readonly<Record<string, string>> = { d: 'digit', s: 'space', w: 'word' }
const CONTROLS: Readonly<Record<string, string>> = {
  b: '\b',
  B: '\\',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
}

function invalid(reason: string): never {
  throw failure('invalidRegex', `invalid regular expression: ${reason}`)
}

/** Reads those of PostgreSQL's regular expressions that RE2 can run. */
export class RegexParser {
  #rest: string
  readonly #ignoresCase: boolean
  readonly #isMultiline: boolean

  constructor(pattern: string, flags: string) {
    this.#rest = pattern
    const all = flags + (this.#take(/^\(\?([a-z]+)\)/)?.[1] ?? '')
    const [unknown] = /[^icmns]/.exec(all) ?? []
    if (unknown !== undefined) refuse(`the flag "${unknown}" of this regular expression`)
    this.#ignoresCase = /i[^c]*$/.test(all)
    this.#isMultiline = /[mn][^s]*$/.test(all)
  }

  parse(): Group {
    return this.#group(false, 0)
  }

  #take(pattern: RegExp): RegExpExecArray | null {
    const match = pattern.exec(this.#rest)
    if (match) this.#rest = this.#rest.slice(match[0].length)
    return match
  }

  #group(captures: boolean, depth: number): Group {
    if (depth > DEPTH_MAX) refuse('such a deeply nested regular expression')
    const branches: Term[][] = [[]]
    while (!this.#take(depth === 0 ? /^$/ : /^\)/)) {
      if (/^(\)|$)/.test(this.#rest)) invalid('parentheses () not balanced')
      if (this.#take(/^\|/)) branches.push([])
      else branches.at(-1)!.push(this.#constraint() ?? this.#quantified(this.#atom(depth)))
    }
    return { kind: 'group', branches, captures }
  }

  #constraint(): Term | undefined {
    const [found, letter] = this.#take(/^(?:[$^]|\\([AZmMy]))/) ?? []
    if (found === undefined) return undefined
    if (letter === undefined) return { kind: 'anchor', source: this.#isMultiline ? `(?m:${found})` : found }
    if (letter === 'A' || letter === 'Z') return { kind: 'anchor', source: letter === 'A' ? '^' : '$' }
    return { kind: 'boundary', source: letter }
  }

  #atom(depth: number): Term {
    if (this.#take(/^\(\?<?[=!]/)) refuse('lookahead or lookbehind in a regular expression')
    const other = this.#take(/^(\(\?#|\*{3}[:=])/)
    if (other) refuse(`${other[0]} in a regular expression`)
    if (this.#take(/^([*+?]|\{\d)/)) invalid('quantifier operand invalid')
    if (this.#take(/^\(/)) return this.#group(!this.#take(/^\?:/), depth + 1)
    return { kind: 'character', source: this.#characterSet() }
  }

  #quantified(term: Term): Term {
    const [found, sign, low, high, lazy] = this.#take(/^(?:([*+?])|\{(\d+)(?:,(\d*))?\})(\?)?/) ?? []
    if (found === undefined) return term
    const min = Number(low ?? (sign === '+' ? 1 : 0))
    const max = sign === '?' ? 1 : Number((high ?? low) || Infinity)
    if (min > max || (max === Infinity ? min : max) > REPEAT_MAX) invalid('invalid repetition count(s)')
    const preference = lazy ? 'lazy' : 'greedy'
    return { kind: 'repeat', term, min, max, preference: (sign ?? high) === undefined ? 'none' : preference }
  }

  #characterSet(): string {
    if (this.#take(/^\./)) return this.#isMultiline ? String.raw`[^\n]` : '.'
    if (this.#take(/^\[/)) return this.#bracket()
    const members = this.#shorthand(/^\\[dsw]/)
    if (members !== undefined) return `[${members}]`
    const excluded = this.#shorthand(/^\\[DSW]/)
    if (excluded !== undefined) return `[^${excluded}]`
    const character = this.#character()
    const others = this.#ignoresCase ? otherCases(character, character) : ''
    return others === '' ? escaped(character) : `[${character}${others}]`
  }

  #shorthand(pattern: RegExp): string | undefined {
    const letter = this.#take(pattern)?.[0][1]
    return letter && namedClass(SHORTHANDS[letter.toLowerCase()]!)
  }

  #bracket(): string {
    const isNegated = this.#take(/^\^/) !== null
    const sets: string[] = []
    let members = ''
    do {
      if (this.#rest === '') invalid('brackets [] not balanced')
      const excluded = this.#shorthand(/^\\[DSW]/)
      if (excluded === undefined) members += this.#member()
      else sets.push(`[^${excluded}]`)
      if (/^-[^\]]/.test(this.#rest)) invalid('invalid character range')
    } while (!this.#take(/^\]/))
    if (isNegated && sets.length > 0) refuse(String.raw`\D, \S or \W within [^…]`)
    if (isNegated) return `[^${members}${this.#isMultiline ? String.raw`\n` : ''}]`
    if (members !== '') sets.push(`[${members}]`)
    return sets.length === 1 ? sets[0]! : `(?:${sets.join('|')})`
  }

  #member(): string {
    const name = this.#take(/^\[:(.*?):\]/)?.[1]
    if (name !== undefined)
      return namedClass(this.#ignoresCase && /^(upper|lower)$/.test(name) ? 'alpha' : name)
    if (/^(.-)?\[[.=:]/u.test(this.#rest)) refuse('a collating element in a regular expression')
    const members = this.#shorthand(/^\\[dsw]/)
    if (members !== undefined) return members
    const first = this.#character()
    const last = this.#take(/^-(?=[^\]])/) ? this.#character() : first
    if (first.codePointAt(0)! > last.codePointAt(0)!) invalid('invalid character range')
    return range(first, last) + (this.#ignoresCase ? otherCases(first, last) : '')
  }

  #character(): string {
    const code = this.#take(
      /^\\(?:u(?![dD][^0-7])\p{AHex}{4}|U00(?:0[1-9a-fA-F]|10)\p{AHex}{4}|x\p{AHex}{1,3}(?!\p{AHex}))/u,
    )
    if (code) return String.fromCodePoint(Number.parseInt(code[0].slice(2), 16))
    const [found, quoted] = this.#take(/^(?:[^\\]|\\(.))/su) ?? invalid(String.raw`invalid escape \ sequence`)
    if (quoted === undefined || !/[a-z\d]/i.test(quoted)) return quoted ?? found
    return CONTROLS[quoted] ?? refuse(`${found} in a regular expression`)
  }
}

/** The term and all within it. */
export function termsOf(term: Term): Term[] {
  if (term.kind === 'repeat') return [term, ...termsOf(term.term)]
  return term.kind === 'group' ? [term, ...term.branches.flat().flatMap(termsOf)] : [term]
}

export function captureCount(term: Term): number {
  return termsOf(term).filter(each => each.kind === 'group' && each.captures).length
}

export function matchesEmpty(term: Term): boolean {
  if (term.kind === 'repeat') return term.min === 0 || matchesEmpty(term.term)
  return term.kind === 'group'
    ? term.branches.some(branch => branch.every(matchesEmpty))
    : term.kind !== 'character'
}
