import { truncate } from '../../../base/printable.ts'
import { callSite } from '../../../rdd/call-site.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { Analysis } from './interpreter.ts'
import { isExpression } from './values.ts'
import { verdictOn, type Leftovers, type Operator, type Use } from './verdicts.ts'

/**
 * Keeps JavaScript's operators from dropping a condition. An expression is an object, so `a && b` is just `b`, and no
 * proxy can notice that. `interpreter.ts` therefore finds what each operator of a callback and its helpers may get,
 * `verdicts.ts` judges that together with what the callback built but did not use, and this file reports it.
 */

type Warn = (text: string) => void

/** What is missing from a callback's result. */
export interface Unused {
  /** The text of a condition. */
  condition: string | undefined
  /** The name of a column, which may be a boolean one. */
  column: string | undefined
}

const REMEDIES: Record<Operator, string> = {
  '&&': 'write a.and(b) for &&',
  '||': 'write a.or(b) for ||, or a.coalesce(b) to replace NULL',
  '??': 'write a.coalesce(b) for ??',
  '!': 'write a.not() for !',
  '!!': 'write a.isNotNull() for !!',
  '===': 'write a.eq(b) for ===, a.ne(b) for !==, and a.isNull() or a.coalesce(b) for NULL',
  if: 'write when(a, x).otherwise(y) for ?: and if',
  predicate:
    'combine conditions with reduce((a, b) => a.and(b)) or reduce((a, b) => a.or(b)), and write a.isIn(list) for includes',
  discard: 'nothing reads this expression, so remove it or use it, as in a = a.and(b)',
}
const IF_INTENDED = 'To test whether an expression was given, write a instanceof Expr'
const QUOTE_CHARS_MAX = 120

/** The warnings that each connection has got. */
const reported = new WeakMap<Warn, Set<string>>()

/** Call it before the callback, which a mistake may make throw something less helpful. @throws SQL_INVALID */
export function checkSyntax(method: string, { uses }: Analysis): void {
  refuseMistakes(method, uses, { hasCondition: false, hasColumn: false })
}

/** Call it after the callback. It warns once for each site where it is unsure. @throws SQL_INVALID */
export function checkResult(
  method: string,
  { uses, isComplete }: Analysis,
  unused: Unused,
  warn: Warn,
): void {
  const leftovers = { hasCondition: unused.condition !== undefined, hasColumn: unused.column !== undefined }
  refuseMistakes(method, uses, leftovers)
  const suspects = uses.filter(use => verdictOn(use, leftovers) === 'warn')
  for (const use of suspects) {
    const problem = `may drop an expression in ${describe(use)}`
    warnOnce(method, quote(use), use.operator === 'discard' ? problem : `${problem}. ${IF_INTENDED}`, warn)
  }
  // What remains was left out on purpose, unless code that could not be read has dropped it.
  const leftover = unused.condition ?? unused.column
  if (suspects.length > 0 || isComplete || leftover === undefined) return
  const remedy =
    'write a.and(b) for && and when(a, x).otherwise(y) for ?:, or build it only where it is needed'
  warnOnce(method, 'unused', `builds the expression ${leftover} but does not use it: ${remedy}`, warn)
}

function refuseMistakes(method: string, uses: readonly Use[], leftovers: Leftovers): void {
  const mistake = uses.find(use => verdictOn(use, leftovers) === 'refuse')
  if (mistake === undefined) return
  const problem = `${method}() cannot compute ${describe(mistake)}`
  const isArgument = mistake.values.some(value => isExpression(value) && value.origin === 'passed')
  throw sqlInvalid(isArgument && mistake.operator !== 'discard' ? `${problem}. ${IF_INTENDED}` : problem)
}

function warnOnce(method: string, subject: string, problem: string, warn: Warn): void {
  const site = callSite()
  const step = site === undefined ? `${method}()` : `${method}() at ${site}`
  const known = reported.getOrInsertComputed(warn, () => new Set())
  const key = `${step} ${subject}`
  if (!known.has(key)) warn(`${step} ${problem}`)
  known.add(key)
}

function describe(use: Use): string {
  return `\`${quote(use)}\`: ${REMEDIES[use.operator]}`
}

function quote({ construct, scope }: Use): string {
  const text = scope.code.textOf(construct).replaceAll(/\s+/g, ' ')
  return truncate(text, QUOTE_CHARS_MAX)
}
