import { folded } from '../../duckdb/sql-text.ts'
import {
  argumentsOf,
  callQualifiers,
  constantValue,
  isCall,
  itemName,
  nameParts,
  operationName,
} from '../../parser/nodes.ts'
import { isExpression, isFrom, isQuery, walk, type Expression, type Query } from '../../parser/tree.ts'
import type { WholeRows } from './whole-rows.ts'
import { isMethodCall } from '../../parser/rewrites/method-calls.ts'

/** The step from a list to its elements. Other steps are the folded names of fields. */
export const ELEMENTS = null
export type FieldPath = readonly (string | typeof ELEMENTS)[]

/** A value that is used in `part` must exist, but needs only those of its fields that have uses of their own. */
export type Usage = 'none' | 'part' | 'whole'

/** What becomes of the part of a value at `path`. */
interface Use {
  path: FieldPath
  /** The names under which it is passed on. With none, only its NULLs or its length matter. */
  target: 'whole' | readonly string[]
  /** The last step is an `unnest`, which turns a struct into one column for each field. */
  endsInUnnest?: boolean
}

/** The value at a path in whatever has this name. */
interface NamedValue {
  name: string
  path: FieldPath
}

const WHOLE: Use = { path: [], target: 'whole' }
const EXTRACTIONS = new Set(['struct_extract', 'array_extract', 'list_extract', 'list_element'])
const TRANSFORMS = new Set(['list_transform', 'array_transform', 'list_apply', 'array_apply', 'apply'])
/** Their result is the same whichever fields a struct has. */
const SHAPE_TESTS = new Set([
  'operator_is_null',
  'operator_is_not_null',
  'len',
  'length',
  'array_length',
  'count',
])
/** DuckDB adds it to a repeated column name of an inner query. */
const DUPLICATE_SUFFIX = /[_:]\d+$/

/**
 * Follows nested values through a query by their names. It ignores scopes, so a name has the uses of all its namesakes.
 * An expression that it does not know uses its operands whole.
 *
 *   SELECT i.price FROM (SELECT unnest(items) AS i FROM t)
 *
 *   `items` and its elements are used in part, `items[].price` whole, and other fields not at all
 */
export class FieldUses {
  readonly #uses = new Map<string, Use[]>()

  constructor(query: Query, wholeRows: WholeRows) {
    // Parents are visited first, and record here how they use their children.
    const pending = new Map<Expression, Use>()
    walk(query, node => {
      if (isExpression(node)) {
        const use = pending.get(node) ?? WHOLE
        pending.delete(node)
        this.#mention(nameParts(node), use)
        // The operands of `a.b.f()` and `a.*` are not expressions.
        this.#mention(
          node.class === 'STAR' && node.relation_name ? [node.relation_name] : callQualifiers(node),
          WHOLE,
        )
        for (const [operand, operandUse] of operandUses(node, use)) pending.set(operand, operandUse)
      } else if (isQuery(node) && node.type === 'SELECT_NODE' && !wholeRows.has(node)) {
        for (const item of node.select_list) pending.set(item, namedAs(itemName(item)))
      } else if (isFrom(node) && node.type === 'TABLE_FUNCTION' && !wholeRows.has(node)) {
        pending.set(node.function, namedAs(node.column_name_alias?.[0]))
      } else if (isFrom(node) && node.type === 'JOIN') {
        for (const name of node.using_columns) this.#mention([name], WHOLE)
      }
    })
  }

  /** How much the query needs of the value at a path in a column. */
  usageOf(column: string, path: FieldPath): Usage {
    let usage: Usage = 'none'
    // The loop also visits the entries that it adds, each once.
    const values = new Map([['', { name: folded(column), path }]])
    for (const value of values.values())
      for (const use of this.#uses.get(value.name) ?? []) {
        const passed = passedOn(value.path, use)
        if (passed === 'whole') return 'whole'
        if (value.path.every((step, at) => step === use.path[at])) usage = 'part'
        for (const next of passed) values.set(`${next.path.length} ${next.name}`, next)
      }
    return usage
  }

  /** Any name of `a.b.c` may be the column, after qualifiers and before fields. */
  #mention(written: readonly string[], use: Use): void {
    const names = written.map(folded)
    for (const [at, name] of names.entries())
      this.#add(name, { ...use, path: [...names.slice(at + 1), ...use.path] })
  }

  #add(name: string, use: Use): void {
    const uses = this.#uses.get(name) ?? []
    uses.push(use)
    this.#uses.set(name, uses)
    if (DUPLICATE_SUFFIX.test(name)) this.#add(name.replace(DUPLICATE_SUFFIX, ''), use)
  }
}

/** Where a use takes the value at a path. */
function passedOn(path: FieldPath, { path: steps, target, endsInUnnest }: Use): NamedValue[] | 'whole' {
  const fork = steps.findIndex((step, at) => step !== path[at])
  const below = path.slice(steps.length)
  if (fork < 0) return target === 'whole' ? target : target.map(name => ({ name, path: below }))
  const step = steps[fork]
  const actual = path[fork]
  if (actual === undefined) return []
  // A list has no fields, so the use is that of a namesake, unless it is an index such as '1'.
  if (actual === ELEMENTS) return /^[\p{L}_]/u.test(step ?? '') ? [] : 'whole'
  if (step !== ELEMENTS) return []
  const isExpanded = endsInUnnest === true && fork === steps.length - 1 && target !== 'whole'
  return isExpanded ? [{ name: actual, path: below }] : 'whole'
}

function namedAs(name: string | undefined): Use {
  return name ? { path: [], target: [folded(name)] } : WHOLE
}

/** The operands that an expression does not use whole. @param use That of the expression itself. */
function operandUses(expression: Expression, use: Use): [Expression, Use][] {
  const [first, second, third] = argumentsOf(expression)
  if (first === undefined || third !== undefined || isMethodCall(expression)) return []
  // `count(DISTINCT s)` compares all fields.
  if (isCall(expression) && expression.distinct) return []
  const name = folded(operationName(expression))
  const shapeOnly: Use = { path: [], target: [] }
  const within = (step: FieldPath[number], outer: Use): Use => ({ ...outer, path: [step, ...outer.path] })
  if (second === undefined) {
    if (name === 'unnest') return [[first, { ...within(ELEMENTS, use), endsInUnnest: use.path.length === 0 }]]
    return SHAPE_TESTS.has(name) ? [[first, shapeOnly]] : []
  }
  if (EXTRACTIONS.has(name)) {
    const key = constantValue(second)
    return [[first, within(typeof key === 'string' ? folded(key) : ELEMENTS, use)]]
  }
  if (!TRANSFORMS.has(name) || second.class !== 'LAMBDA') return []
  const [parameter = second.lhs] = argumentsOf(second.lhs)
  return [
    [first, within(ELEMENTS, namedAs(nameParts(parameter)[0]))],
    [parameter, shapeOnly],
  ]
}
