import { refuse } from '../../refusal.ts'
import { captureCount, matchesEmpty, termsOf, type Group, type Term } from './regex-parser.ts'

/**
 * Of the matches at one position, PostgreSQL takes the longest, and RE2 the one that backtracking would find first. For most
 * patterns these are the same in every text. This module proves that, or refuses the pattern.
 */

/** Of a nondeterministic automaton. RE2 prefers the earlier successors. */
interface State {
  id: number
  next: State[]
  character?: string
  anchor?: string
}

const MATCH: State = { id: 0, next: [] }
const STATES_MAX = 2000
/** With the ends of a pattern's ranges, these stand for all characters. */
const SAMPLES = `${String.fromCodePoint(...Array(128).keys())}\u0080\u2003\u2028éÉǅ中€\u{10ffff}`

/** @param readsGroups Whether the text of each group must be PostgreSQL's too. */
export function checkSameMatch(root: Group, readsGroups: boolean): void {
  const terms = termsOf(root)
  const repeats = terms.filter(each => each.kind === 'repeat')
  const groups = terms.filter(each => each.kind === 'group')
  // Without alternatives, the ends of runs of characters can all be earliest, or all be latest, at once.
  const isLinear =
    groups.every(({ branches }) => branches.length === 1) &&
    repeats.every(({ term }) => term.kind === 'character')
  const has = (wanted: string): boolean => repeats.some(({ preference }) => preference === wanted)
  if (has('lazy') && (has('greedy') || !isLinear))
    refuse(
      'a non-greedy quantifier beside greedy ones, alternatives or repeated groups',
      'use a negated class, such as [^,]*',
    )
  if (isLinear) return
  if (
    repeats.some(
      ({ term, max }) => matchesEmpty(term) && (max > 1 || (readsGroups && captureCount(term) > 0)),
    )
  )
    refuse('a quantifier on a group that matches empty text')
  if (readsGroups && repeats.some(({ term, max }) => max > 1 && captureCount(term) > 0))
    refuse('capturing a repeated group', 'write it as (?:…)')
  const parts = readsGroups
    ? groups.filter(each => captureCount(each) > 0).flatMap(({ branches }) => branches.flatMap(partsOf))
    : []
  if (![[root], ...parts].every(prefersLongest))
    refuse('a regular expression whose first match may not be its longest', 'put longer alternatives first')
}

/** PostgreSQL gives each capturing term, and each run of others, its longest text. The last gets what remains. */
function partsOf(branch: Term[]): Term[][] {
  const parts: Term[][] = [[]]
  for (const term of branch) {
    if (captureCount(term) > 0) parts.push([term], [])
    else parts.at(-1)!.push(term)
  }
  return parts.filter(part => part.length > 0).slice(0, -1)
}

function checkSize(states: number): void {
  if (states > STATES_MAX) refuse('such a complex regular expression')
}

function automatonOf(terms: readonly Term[]): State {
  let count = 0
  function state(...next: State[]): State {
    checkSize(++count)
    return { id: count, next }
  }
  function before(end: State, term: Term): State {
    if (term.kind === 'group') return state(...term.branches.map(branch => branch.reduceRight(before, end)))
    if (term.kind !== 'repeat') return { ...state(end), [term.kind]: term.source }
    let start = state(end)
    if (term.max === Infinity) start.next.unshift(before(start, term.term))
    else for (let at = term.min; at < term.max; at++) start = state(before(start, term.term), end)
    for (let at = 0; at < term.min; at++) start = before(start, term.term)
    return start
  }
  return terms.reduceRight(before, MATCH)
}

/** The states that are reached without reading a character, by priority. @param anchors Those that hold here. */
function closure(states: readonly State[], anchors: readonly string[], seen = new Set<State>()): State[] {
  return states.flatMap(state => {
    if (seen.has(state) || (state.anchor !== undefined && !anchors.includes(state.anchor))) return []
    seen.add(state)
    return state === MATCH || state.character !== undefined ? [state] : closure(state.next, anchors, seen)
  })
}

/** For each kind of character that the sets tell apart, the sets that have it. */
function alphabetOf(sets: readonly string[]): Set<string | undefined>[] {
  const patterns = sets.map(set => new RegExp(set, 'su'))
  const ends = Array.from(new Set(sets.join('')), each => each.codePointAt(0)!).flatMap(code => [
    code,
    Math.min(code + 1, 0x10ffff),
  ])
  const results = Array.from(SAMPLES + String.fromCodePoint(...ends), each =>
    patterns.map(pattern => Number(pattern.test(each))).join(''),
  )
  return Array.from(new Set(results), bits => new Set(sets.filter((_, at) => bits[at] === '1')))
}

/** At a match, RE2 drops the states of lower priority. This searches for a text in which only a dropped one matches later. */
function prefersLongest(terms: Term[]): boolean {
  const start = automatonOf(terms)
  const sourcesOf = (kind: 'character' | 'anchor'): string[] => [
    ...new Set(terms.flatMap(termsOf).flatMap(each => (each.kind === kind ? [each.source] : []))),
  ]
  const alphabet = alphabetOf(sourcesOf('character'))
  const contexts = sourcesOf('anchor').reduce<string[][]>(
    (subsets, anchor) => subsets.flatMap(each => [each, [...each, anchor]]),
    [[]],
  )
  const visited = new Map<string, [State[], State[]]>([['start', [[start], []]]])
  for (const pair of visited.values()) {
    checkSize(visited.size)
    for (const anchors of contexts) {
      const seen = new Set<State>()
      const kept = closure(pair[0], anchors, seen)
      const dropped = closure(pair[1], anchors, seen)
      if (dropped.includes(MATCH)) return false
      if (kept.includes(MATCH)) dropped.push(...kept.splice(kept.indexOf(MATCH)))
      for (const sets of anchors.includes('$') ? [] : alphabet) {
        const step = (states: State[]): State[] =>
          states.flatMap(({ character, next }) => (sets.has(character) ? next : []))
        const stepped: [State[], State[]] = [step(kept), step(dropped)]
        visited.set(stepped.map(states => states.map(({ id }) => id).join()).join(';'), stepped)
      }
    }
  }
  return true
}
