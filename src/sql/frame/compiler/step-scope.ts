import type { ShoalError } from '../../../base/errors.ts'
import { nameDistance } from '../../../base/name-distance.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { Bindings } from './bindings.ts'
import type { CallNode, ExpressionNode, RenderContext, Term } from './expression-tree.ts'
import { asTable, NULL, orderBy, selectAll, STAGE, type Item, type Select } from './select.ts'
import { valueShape, type Shape } from './shape.ts'
import { stepError, type FrameStep } from './step.ts'

/** A longer expression is not copied into those that use it, or a chain of steps could grow exponentially. */
const COPIED_CHARS_MAX = 500
const EXPRESSION_CHARS_MAX = 1_000_000
const SUGGESTED_MAX = 3
/** The calls that pass on values of any type. */
const PASSING_CALLS = new Set(
  'min max first last lag lead collectList collectSet nullIf coalesce when greatest least array struct'.split(
    ' ',
  ),
)

/** What one step needs to compile its expressions, and to report errors under its own name. */
export class StepScope {
  readonly #step: FrameStep
  readonly #bindings: Bindings
  readonly #isZoned: boolean
  /** Returns a table alias that the query does not have yet. */
  readonly newAlias: () => string

  constructor(step: FrameStep, bindings: Bindings, newAlias: () => string, isZoned: boolean) {
    this.#step = step
    this.#bindings = bindings
    this.#isZoned = isZoned
    this.newAlias = newAlias
  }

  error(text: string): ShoalError {
    return stepError(this.#step, text)
  }

  column({ columns }: Select, name: string): Item {
    const item = columns.get(name)
    if (item !== undefined) return item
    const ranked = Array.from(columns.keys(), each => ({ each, distance: nameDistance(name, each) }))
    const nearest = ranked.sort((a, b) => a.distance - b.distance).slice(0, SUGGESTED_MAX)
    const names = nearest.map(({ each }) => JSON.stringify(each)).join(', ')
    throw this.error(`there is no column ${JSON.stringify(name)}; the nearest names are ${names}`)
  }

  /** Checks the names of the step's result. */
  columns(items: Iterable<readonly [string, Item]>, advice = 'rename one of them'): Map<string, Item> {
    const columns = new Map<string, Item>()
    const taken = new Map<string, string>()
    for (const [name, item] of items) {
      const other = taken.get(folded(name))
      const shown = JSON.stringify(name)
      if (name === '' || name === '__proto__' || name.includes('\0'))
        throw this.error(`no column can be named ${shown}`)
      if (other === shown) throw this.error(`the result would have two columns ${shown}: ${advice}`)
      if (other !== undefined)
        throw this.error(`SQL cannot tell the columns ${other} and ${shown} apart: ${advice}`)
      taken.set(folded(name), shown)
      columns.set(name, item)
    }
    if (columns.size === 0) throw this.error('the result would have no column')
    return columns
  }

  /** Reads a SELECT as a subquery. */
  wrapped(select: Select): Select {
    const { inner, schema } = asTable(select)
    return selectAll([inner], this.newAlias(), schema)
  }

  /** Returns the same rows as a SELECT that has not gone beyond `stage`, and into which these expressions fit. */
  opened(select: Select, stage: number, nodes: readonly ExpressionNode[] = []): Select {
    const parts = partsOf(nodes)
    const isCostly = (node: ExpressionNode): boolean => {
      const { sql = '' } = (node.kind === 'column' && select.columns.get(node.name)) || {}
      // DuckDB would call a udf again for each copy.
      return sql.length > COPIED_CHARS_MAX || /\b__udf\d+\(/.test(sql)
    }
    // Windows cannot be nested, and a template's text may name columns.
    const stageMax = hasRole(parts, 'window') ? Math.min(stage, STAGE.GROUPS) : stage
    const fits = select.stage <= stageMax && select.limit === undefined && !hasRole(parts, 'template')
    return fits && !parts.some(isCostly) ? select : this.wrapped(select)
  }

  /** @param sides The inputs of the step, as `opened` returns them. */
  render(node: ExpressionNode, sides: readonly Select[]): Item {
    const bindings = this.#bindings
    if (node.kind === 'value')
      return { sql: bindings.bind(node.value), shape: valueShape(node.value), kind: 'computed' }
    if (node.kind === 'column') {
      const select = sides[node.side]
      if (select === undefined) throw this.error(`the column ${JSON.stringify(node.name)} belongs to a join`)
      return this.column(select, node.name)
    }
    const operands = node.operands.map(operand => this.render(operand, sides))
    const term = renderCall(node, operands, {
      bind: value => bindings.bind(value),
      nameOf: udf => bindings.nameOf(udf),
      orderBy: orderBy(sides[0]!),
      isZoned: this.#isZoned,
    })
    if (term.sql.length > EXPRESSION_CHARS_MAX)
      throw this.error('an expression is too large: compute the parts that it repeats in earlier steps')
    const has = (kind: Item['kind']): boolean => operands.some(operand => operand.kind === kind)
    if (node.role === 'template' || has('required')) return { ...term, kind: 'required' }
    return { ...term, kind: node.role === 'window' || has('window') ? 'window' : 'computed' }
  }

  /** @throws SQL_INVALID if the expressions have a call of this role */
  refuse(role: CallNode['role'], nodes: readonly ExpressionNode[], advice: string): void {
    const call = partsOf(nodes).find(node => node.kind === 'call' && node.role === role)
    if (call?.kind === 'call') throw this.error(`${call.name}() ${advice}`)
  }
}

/** An empty column acts as NULL. It keeps its own type if it is passed on and nothing beside it has one: NULL would be an INTEGER. */
function renderCall(node: CallNode, operands: readonly Item[], context: RenderContext): Term {
  const isEmpty = ({ shape }: Item): boolean => shape === 'empty'
  const term = node.render(
    operands.map(item => (isEmpty(item) ? NULL : item)),
    context,
  )
  const keepsType = operands.some(isEmpty) && PASSING_CALLS.has(node.name) && lacksType(term.shape)
  return keepsType ? node.render(operands, context) : term
}

function lacksType(shape: Shape): boolean {
  if (typeof shape === 'string') return shape === 'null'
  return 'item' in shape ? lacksType(shape.item) : shape.fields.values().some(lacksType)
}

/** The expressions with all their operands. */
export function partsOf(nodes: readonly ExpressionNode[]): ExpressionNode[] {
  const parts = new Set(nodes)
  for (const node of parts) if (node.kind === 'call') for (const operand of node.operands) parts.add(operand)
  return [...parts]
}

export function hasRole(parts: readonly ExpressionNode[], role: CallNode['role']): boolean {
  return parts.some(node => node.kind === 'call' && node.role === role)
}
