import { isDeepStrictEqual } from 'node:util'
import { uniteWithFractions } from '../exact/unions.ts'
import { selectAll, STAGE, type Item, type Schema, type Select } from '../tree/query.ts'
import { commonShape, isDecimal, isDouble, type Shape } from '../tree/shape.ts'
import { NULL, sql } from '../tree/sql.ts'
import { asCommon } from './conversions.ts'
import type { StepScope } from './step-scope.ts'
import type { SetStep } from './step.ts'

const MISSING: Item = { ...NULL, kind: 'computed' }

/** `unionByName`, `intersect` and `except`, which all match columns by name. */
export function applySetOperation(step: SetStep, inputs: readonly Select[], scope: StepScope): Select {
  const alias = scope.newAlias()
  const combine = (selects: readonly Select[]): Select => combined(step, selects, alias, scope)
  if (step.operator === 'UNION ALL') return uniteWithFractions(inputs, alias, combine)
  return withBigintsOf(inputs[0]!, combine(inputs))
}

/** `intersect` and `except` return rows of their first input, whose bigints they may have compared as numbers. */
function withBigintsOf(first: Select, result: Select): Select {
  const columns = Array.from(result.columns, ([name, item]): [string, Item] => {
    if (first.columns.get(name)?.shape !== 'bigint' || item.shape === 'bigint') return [name, item]
    return [name, { sql: sql`CAST(${item} AS BIGINT)`, shape: 'bigint', kind: 'computed' }]
  })
  return { ...result, columns: new Map(columns) }
}

function combined(step: SetStep, inputs: readonly Select[], alias: string, scope: StepScope): Select {
  const { operator } = step
  const names = [...new Set(inputs.flatMap(({ columns }) => [...columns.keys()]))]
  if (!step.allowsMissing) checkComplete(step, inputs, names, scope)
  const columns = names.map(name => {
    const shapes = inputs.flatMap(input => input.columns.get(name)?.shape ?? [])
    return { name, shape: shapes.includes('text') ? 'text' : shapes.reduce(commonShape) }
  })
  const branches = inputs.flatMap(input => {
    const earlier = operator === 'UNION ALL' ? branchesOfUnion(input, columns) : undefined
    return earlier ?? [asBranch(step, input, columns, scope)]
  })
  const select = selectAll({ kind: 'set', operator, names, branches }, alias, { columns })
  return { ...select, columns: scope.columns(select.columns) }
}

function checkComplete(step: SetStep, inputs: readonly Select[], names: string[], scope: StepScope): void {
  const advice =
    step.operator === 'UNION ALL'
      ? 'pass { allowMissingColumns: true } to fill it with NULL'
      : 'select the same columns of both'
  for (const [side, input] of inputs.entries()) {
    const missing = names.find(name => !input.columns.has(name))
    if (missing === undefined) continue
    const which = side === 0 ? 'first' : 'second'
    throw scope.error(`the ${which} DataFrame has no column ${JSON.stringify(missing)}: ${advice}`)
  }
}

/** The branches of an input that is nothing but a union of these types. With them, a chain of unions needs no nesting. */
function branchesOfUnion(input: Select, columns: Schema['columns']): readonly Select[] | undefined {
  const union = input.from.kind === 'table' ? input.from.source : undefined
  if (union?.kind !== 'set' || union.operator !== 'UNION ALL') return undefined
  const keepsRows = input.stage === STAGE.ROWS && input.where.length === 0 && input.limit === undefined
  const keepsColumns = columns.every(({ name, shape }) => {
    const item = input.columns.get(name)
    if (item === undefined) return union.branches.every(branch => !branch.columns.has(name))
    return item.sql.kind === 'column' && item.sql.name === name && isDeepStrictEqual(item.shape, shape)
  })
  return keepsRows && keepsColumns ? union.branches : undefined
}

function asBranch(step: SetStep, input: Select, columns: Schema['columns'], scope: StepScope): Select {
  const select = scope.extensible(input, STAGE.WINDOWS)
  const items = columns.map(({ name, shape }): [string, Item] => {
    const item = select.columns.get(name) ?? MISSING
    if (scope.hasPlainUnions && item.shape !== 'empty') return [name, item]
    // As in eq(), the decimal 0.1 equals the FLOAT 0.1. As DOUBLEs they would differ.
    const isCompared = step.operator !== 'UNION ALL' && isDecimal(item.shape) && isDouble(shape)
    return [name, isCompared ? item : forCommonColumn(item, name, shape)]
  })
  return { ...select, columns: new Map(items), order: [] }
}

/** One side's values for a column that gets those of both. */
export function forCommonColumn(item: Item, name: string, shape: Shape): Item {
  // An empty column would turn the values of the other side into text. If that has none, it keeps its type.
  if (item.shape === 'empty') return shape === 'empty' ? item : MISSING
  const value = asCommon(item, shape, `column ${JSON.stringify(name)} of both DataFrames`)
  return value === item.sql
    ? item
    : { sql: value, shape, kind: item.kind === 'column' ? 'computed' : item.kind }
}
