import { folded } from '../duckdb/sql-text.ts'
import { argumentsOf, constantValue } from '../parser/nodes.ts'
import {
  isExpression,
  isQuery,
  walk,
  type Expression,
  type ExpressionOf,
  type FunctionCall,
} from '../parser/tree.ts'
import { nameOf, operandsOf, type ExpressionResolver } from './expressions.ts'
import { ELEMENTS, fieldStepsOf, partOf, stepsOf, type ValueLineage } from './flows.ts'
import { findColumn, resolveName, unknownColumns, type Column, type Scope } from './scope.ts'

/** Expands the items of a SELECT list, of which stars and `unnest` may give several columns. */

type Star = ExpressionOf<'STAR'>

const UNNEST = new Set(['unnest', 'unlist'])

export function columnsOfItem(item: Expression, scope: Scope, resolver: ExpressionResolver): Column[] {
  const stars = starsIn(item)
  const [star] = stars
  if (star === undefined) {
    const isUnnest = item.class === 'FUNCTION' && UNNEST.has(folded(item.function_name))
    return isUnnest
      ? unnested(item, scope, resolver)
      : [{ name: nameOf(item), value: resolver.resolve(item, scope) }]
  }
  // In `* LIKE 'a%'`, the expression around the star selects names.
  const selectsNames = star !== item && !star.columns
  const columns = columnsOfStar(star, scope, resolver).map((column): Column => {
    if (selectsNames) return { ...column, isUncertain: true }
    if (star === item) return column
    const value = resolver.resolve(item, { ...scope, starColumn: { stars, value: column.value } })
    return { ...column, value, expandedTable: undefined }
  })
  // An alias is a pattern for the names, such as 'min_\0'.
  return item.alias === '' ? columns : columns.map(column => ({ ...column, name: '' }))
}

/** The stars for whose columns an item is repeated. Those of `f(*COLUMNS(…))` and `count(t.*)` are arguments instead. */
function starsIn(item: Expression): Star[] {
  const stars: Star[] = []
  walk(item, node => {
    if (!isExpression(node)) return !isQuery(node)
    if (node.class === 'STAR') stars.push(node)
    return node.class !== 'STAR' && node.type !== 'OPERATOR_UNPACK'
  })
  const hasPattern = item.type === 'OPERATOR_NOT' || argumentsOf(item).length > 1
  return stars.filter(star => star === item || star.columns || hasPattern)
}

function columnsOfStar(star: Star, scope: Scope, resolver: ExpressionResolver): Column[] {
  const isMeant = (input: Column, { table, column }: { table: string; column: string }): boolean =>
    input.name === folded(column) && (table === '' || (scope.tables.get(folded(table)) ?? []).includes(input))
  const excluded = new Set(star.exclude_list.map(folded))
  const replacements = new Map(star.replace_list.map(({ key, value }) => [folded(key), value]))
  const all = starInputs(star, scope)
  // EXCLUDE and REPLACE may mean a column whose name is unknown.
  const namesOthers = [...excluded, ...replacements.keys()].some(name => !findColumn(all, name))
  const kept = all.filter(
    column => !excluded.has(column.name) && !star.qualified_exclude_list.some(each => isMeant(column, each)),
  )
  const columns = kept.map((column): Column => {
    const replacement = replacements.get(column.name)
    return {
      ...column,
      name: folded(star.rename_list.find(({ key }) => isMeant(column, key))?.value ?? column.name),
      value: replacement === undefined ? column.value : resolver.resolve(replacement, scope),
      ...((star.expr || (namesOthers && column.name === '')) && { isUncertain: true }),
    }
  })
  for (const [name, replacement] of replacements)
    if (!findColumn(all, name)) resolver.read([replacement], scope)
  return columns
}

/** `name.*` expands a table, or else a struct. */
function starInputs({ relation_name: name }: Star, scope: Scope): readonly Column[] {
  if (name === '') return scope.columns
  const table = scope.tables.get(folded(name))
  if (table !== undefined) return table
  const value = resolveName([name], scope)
  return fieldStepsOf(value).length > 0 ? fieldColumns(value, 1) : [unknownColumns([{ value }])]
}

/** `unnest` removes the lists around a value, and then the structs: one level in all, unless an option asks for more. */
function unnested(call: FunctionCall, scope: Scope, resolver: ExpressionResolver): Column[] {
  const [operand, ...options] = operandsOf(call)
  let value = operand === undefined ? [] : resolver.resolve(operand, scope)
  let levels = levelsOf(options)
  if (levels === undefined) return [unknownColumns([{ value }])]
  for (; levels > 0 && stepsOf(value).includes(ELEMENTS); levels--) value = partOf(value, ELEMENTS)
  if (levels > 0 && fieldStepsOf(value).length > 0) return fieldColumns(value, levels)
  const mayBeStruct = levels > 0 && value.some(({ how, type }) => how === 'unknown' || type === undefined)
  // A user's alias suggests one column. The alias that the parser makes of the call's text does not.
  const isUncertain = mayBeStruct && (call.alias === '' || call.alias.includes('('))
  return [{ name: isUncertain ? '' : nameOf(call), value, isUncertain }]
}

/** Undefined unless the options are absent, `recursive := true` or a constant `max_depth`. */
function levelsOf([option, ...others]: readonly Expression[]): number | undefined {
  if (option === undefined) return 1
  if (others.length > 0) return undefined
  const value = constantValue(option.class === 'CAST' ? option.child : option)
  if (nameOf(option) === 'recursive' && value === 't') return Infinity
  return nameOf(option) === 'max_depth' && typeof value === 'number' ? value : undefined
}

function fieldColumns(struct: ValueLineage, levels: number): Column[] {
  return fieldStepsOf(struct).flatMap(step => {
    const value = partOf(struct, step)
    return levels > 1 && fieldStepsOf(value).length > 0
      ? fieldColumns(value, levels - 1)
      : { name: step.slice(1), value }
  })
}
