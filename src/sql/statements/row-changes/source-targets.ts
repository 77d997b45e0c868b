import { fieldNamed, type Field } from '../../delta/log/schema.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { isSign, isWord, tokensOf, type Token } from '../../parser/tokens.ts'
import type { TableColumn } from '../../sources/table-source.ts'
import { namesIn, type RowChange } from './change-queries.ts'

/** Finds the columns of a MERGE's source that may as well be read as text, because its clauses only store or compare them. */

const PLAIN_WORDS = ['is', 'not', 'null', 'true', 'distinct', 'from', 'coalesce']
const PLAIN_SIGNS = ['(', ')', '.', ',', '=', '<', '>', '!']

/** For each column of the source, the table's column whose type it can take, if any. */
export function sourceTargets(
  change: RowChange,
  source: readonly TableColumn[],
  fields: readonly Field[],
): (Field | undefined)[] {
  const assignments = change.clauses
    .flatMap(({ action }) => (action === 'delete' ? [] : action))
    .map(({ column, value }) => ({ column, names: namesIn([value]) }))
  const keys = namesIn([change.join?.on ?? ''])
  const terms = termsOf(change)
  return source.map(({ name, type }) => {
    const isKey = keys.has(folded(name))
    // A UUID matches its text in either case, and tables may hold either.
    if (isKey && type.kind === 'uuid') return undefined
    const stored = assignments.filter(({ names }) => names.has(folded(name))).map(({ column }) => column)
    const targets = new Set(
      (stored.length === 0 && isKey ? [name] : stored).map(each => fieldNamed(fields, each)),
    )
    const [field] = targets
    return field && targets.size === 1 && usesPlainly(terms, name, field.name) ? field : undefined
  })
}

/** Whether the clauses at most store a source column, and compare it with the table's column of the same name. */
export function isOnlyCompared(change: RowChange, name: string): boolean {
  return usesPlainly(termsOf(change), name, name)
}

function usesPlainly(terms: readonly Token[][], source: string, target: string): boolean {
  const isPlain = (token: Token, index: number, term: Token[]): boolean =>
    isName(token, source) ||
    isName(token, target) ||
    isWord(token, ...PLAIN_WORDS) ||
    isSign(token, ...PLAIN_SIGNS) ||
    // The alias of a table.
    isSign(term[index + 1], '.')
  return terms.filter(term => term.some(token => isName(token, source))).every(term => term.every(isPlain))
}

function isName({ kind, value }: Token, name: string): boolean {
  return kind !== 'text' && folded(value) === folded(name)
}

/** All conditions and values, split at AND and OR. */
function termsOf({ join, clauses }: RowChange): Token[][] {
  const expressions = clauses.flatMap(({ guard, action }) => [
    guard,
    ...(action === 'delete' ? [] : action.map(({ value }) => value)),
  ])
  const terms: Token[][] = [[]]
  let isInBetween = false
  for (const token of tokensOf([join?.on ?? '', ...expressions].join('\nAND '))) {
    if (isWord(token, 'and', 'or') && !isInBetween) terms.push([])
    else terms.at(-1)!.push(token)
    if (isWord(token, 'between', 'and')) isInBetween = isWord(token, 'between')
  }
  return terms
}
