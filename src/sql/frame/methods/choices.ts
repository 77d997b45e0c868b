import { types } from 'node:util'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { asCommon, asOperand } from '../compiler/conversions.ts'
import type { CallNode, ExpressionNode, RenderContext } from '../compiler/expression-tree.ts'
import { combineFractions } from '../exact/fractions.ts'
import { withFraction } from '../exact/terms.ts'
import { isWallClock, itemShape, shapeOfAll } from '../tree/shape.ts'
import { keyword, NOTHING, separated, sql, type Sql, type SqlPart, type Term } from '../tree/sql.ts'
import { method, type Methods } from './method.ts'
import { callNode, nodeOf } from './nodes.ts'

/** The functions that return one of their operands. */

export const CHOICE_METHODS = {
  coalesce: (_, ...operands) => choiceNode('coalesce', operands),
  nullIf: method(nullIf, { passesValues: true }),
} satisfies Methods

function nullIf(value: Term, other: Term): Term {
  const result = { sql: sql`nullif(${value}, ${other})`, shape: value.shape }
  return withChosenFraction(result, [sql`${result} IS NOT NULL`], [value])
}

/** Prepares the values among which a function chooses. They all get their common shape. */
export function alternatives(name: string, terms: readonly Term[], context: RenderContext): Term[] {
  refuseDateAmongWallClocks(name, terms, context)
  const shape = shapeOfAll(terms)
  return terms.map(term => ({ sql: asCommon(term, shape, `all values of ${name}()`), shape }))
}

/**
 * A `Date` is an instant, but a wall-clock time is also read as one. Outside UTC the two meanings differ, and DuckDB would
 * turn all values into instants, which then read as other times.
 */
function refuseDateAmongWallClocks(name: string, terms: readonly Term[], { isZoned }: RenderContext): void {
  const hasDate = ({ sql: node }: Term): boolean =>
    node.kind === 'parameter' && [node.value].flat().some(types.isDate)
  const hasWallClock = ({ shape }: Term): boolean => isWallClock(shape) || isWallClock(itemShape(shape))
  if (isZoned && terms.some(hasDate) && terms.some(hasWallClock))
    throw sqlInvalid(
      `${name}() cannot combine wall-clock times with a Date outside UTC, because that would shift them: ` +
        "pass a Temporal.PlainDateTime, or make them instants with cast('TIMESTAMPTZ')",
    )
}

export function choiceNode(name: 'coalesce' | 'greatest' | 'least', operands: readonly unknown[]): CallNode {
  const render: CallNode['render'] = (terms, context) => {
    refuseDateAmongWallClocks(name, terms, context)
    const shape = shapeOfAll(terms)
    // A comparison reads values that it does not return, which therefore need not fit.
    const values =
      name === 'coalesce'
        ? alternatives(name, terms, context)
        : terms.map(term => asOperand(term, shape, `all values of ${name}()`))
    const result = { sql: sql`${keyword(name)}(${separated(values)})`, shape }
    const isChosen = (term: Term): Sql =>
      name === 'coalesce' ? sql`${term} IS NOT NULL` : sql`${term} = ${result}`
    return withChosenFraction(result, terms.map(isChosen), terms)
  }
  return callNode(name, operands.map(nodeOf), render, { passesValues: true })
}

/** @param values One for each condition, and optionally a last one as the default. */
export function caseNode(conditions: readonly ExpressionNode[], values: readonly ExpressionNode[]): CallNode {
  const render: CallNode['render'] = (terms, context) => {
    const tests = terms.slice(0, conditions.length)
    const given = terms.slice(conditions.length)
    const result = { sql: caseOf(tests, alternatives('when', given, context)), shape: shapeOfAll(given) }
    return withChosenFraction(result, tests, given)
  }
  return callNode('when', [...conditions, ...values], render, { passesValues: true })
}

function caseOf(conditions: readonly SqlPart[], values: readonly SqlPart[]): Sql {
  const branches = conditions.map((condition, at) => sql`WHEN ${condition} THEN ${values[at]!}`)
  const fallback = values[conditions.length]
  const otherwise = fallback === undefined ? NOTHING : sql` ELSE ${fallback}`
  return sql`(CASE ${separated(branches, ' ')}${otherwise} END)`
}

/** Gives a result the fraction of the first value whose condition holds. */
function withChosenFraction(result: Term, conditions: readonly SqlPart[], values: readonly Term[]): Term {
  return withFraction(result, values, (...fractions) =>
    combineFractions(fractions, parts => caseOf(conditions, parts)),
  )
}
