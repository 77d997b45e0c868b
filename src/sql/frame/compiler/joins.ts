import { asCommon, needsCheck } from './conversions.ts'
import { columnNode } from './expression-tree.ts'
import { NULL, selectAll, STAGE, type Item, type Select } from './select.ts'
import { commonShape, type Shape } from './shape.ts'
import type { StepScope } from './step-scope.ts'
import type { JoinType, Operation } from './step.ts'

/** The steps that have two inputs. */

/** Whether the join fills the columns of this side with NULL, for rows of the other that have no match. */
function padsSide(type: JoinType, side: number): boolean {
  return type === 'full' || type === (side === 0 ? 'right' : 'left')
}

export function joined(
  { type, keys, condition }: Extract<Operation, { op: 'join' }>,
  inputs: readonly Select[],
  scope: StepScope,
): Select {
  const nodes = condition === undefined ? [] : [condition]
  scope.refuse('aggregate', nodes, 'is an aggregate: use it in agg(), before the join')
  scope.refuse('window', nodes, 'is a window function: use it in withColumns(), before the join')
  const sides = inputs.map((input, side) => {
    const select = scope.opened(input, STAGE.ROWS, [...nodes, ...keys.map(columnNode)])
    // Above the join, an expression such as coalesce(x, 0) would not be NULL for rows without a match.
    const computes = select.columns.values().some(({ kind }) => kind !== 'column')
    const mustWrap = padsSide(type, side) && (computes || (type === 'full' && select.where.length > 0))
    return mustWrap ? scope.wrapped(select) : select
  })
  const left = sides[0]!
  const right = sides[1]!
  const pairs = keys.map(name => [name, scope.column(left, name), scope.column(right, name)] as const)
  const filtersOnly = type === 'semi' || type === 'anti'
  // The filters of a side decide only which of its rows match, unless the join keeps that side.
  const matching = type === 'right' ? left : type === 'left' || filtersOnly ? right : undefined
  const on = [
    ...pairs.map(([, a, b]) => `(${a.sql} = ${b.sql})`),
    ...nodes.map(node => scope.render(node, sides).sql),
    ...(matching?.where ?? []),
  ]
  const others = sides.flatMap(({ columns }) => [...columns].filter(([name]) => !keys.includes(name)))
  const items = [...pairs.map(([name, a, b]) => [name, keyOf(name, type, a, b)] as const), ...others]
  const table = right.from.length > 2 ? ['(', ...right.from, ')'] : right.from
  const join =
    on.length === 0
      ? ['CROSS JOIN', ...table]
      : [`${type.toUpperCase()} JOIN`, ...table, `ON ${on.join(' AND ')}`]
  return {
    ...left,
    from: [...left.from, ...join],
    columns: filtersOnly ? left.columns : scope.columns(items, 'rename or drop one of them before the join'),
    where: sides.flatMap(side => (side === matching ? [] : side.where)),
    order: [],
  }
}

/** The one column that stands for the key of both sides. */
function keyOf(name: string, type: JoinType, left: Item, right: Item): Item {
  if (type !== 'full') return type === 'right' ? right : left
  const shape = commonShape(left.shape, right.shape)
  const sides = [left, right].map(item => combined(item, name, shape).sql)
  return { sql: `coalesce(${sides.join(', ')})`, shape, kind: 'computed' }
}

/** One side's values for a column that gets those of both. */
function combined(item: Item, name: string, shape: Shape): Item {
  // An empty column would turn the values of the other side into text. If that has none, it keeps its type.
  if (item.shape === 'empty') return shape === 'empty' ? item : NULL
  const sql = asCommon(item, shape, `column ${JSON.stringify(name)} of both DataFrames`)
  return sql === item.sql ? item : { sql, shape, kind: item.kind === 'column' ? 'computed' : item.kind }
}

export function united(allowsMissing: boolean, inputs: readonly Select[], scope: StepScope): Select {
  const names = [...new Set(inputs.flatMap(({ columns }) => [...columns.keys()]))]
  const columns = names.map(name => {
    const shapes = inputs.flatMap(input => input.columns.get(name)?.shape ?? [])
    return { name, shape: shapes.includes('text') ? 'text' : shapes.reduce(commonShape) }
  })
  const branches = inputs.map((input, side) => {
    const missing = names.find(name => !input.columns.has(name))
    if (missing !== undefined && !allowsMissing)
      throw scope.error(
        `the ${side === 0 ? 'first' : 'second'} DataFrame has no column ${JSON.stringify(missing)}: ` +
          'pass { allowMissingColumns: true } to fill it with NULL',
      )
    // A conversion may repeat its operand, which must then be cheap.
    const converted = columns.filter(({ name, shape }) =>
      needsCheck(input.columns.get(name)?.shape ?? 'null', shape),
    )
    const select = scope.opened(
      input,
      STAGE.WINDOWS,
      converted.map(({ name }) => columnNode(name)),
    )
    const items = columns.map(
      ({ name, shape }) => [name, combined(select.columns.get(name) ?? NULL, name, shape)] as const,
    )
    return { ...select, columns: scope.columns(items), order: [] }
  })
  return selectAll(branches, scope.newAlias(), { columns })
}
