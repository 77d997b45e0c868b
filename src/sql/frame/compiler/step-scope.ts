import type { ShoalError } from '../../../base/errors.ts'
import { nameDistance } from '../../../base/name-distance.ts'
import { NO_COMMIT_TIMESTAMP } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { isCopyable } from '../tree/lambdas.ts'
import { asTable, selectAll, STAGE, type Item, type Select } from '../tree/query.ts'
import { callsUdf } from '../tree/sql.ts'
import {
  callsIn,
  hasRole,
  hasTemplate,
  hasTemplateCall,
  partsOf,
  type CallNode,
  type ExpressionNode,
} from './expression-tree.ts'
import { stepError, type FrameStep } from './step.ts'

const SUGGESTED_MAX = 3

/** What one step needs to extend a query, and to report errors under its own name. */
export class StepScope {
  readonly #step: FrameStep
  /** The query's time zone is not UTC. */
  readonly isZoned: boolean
  /** Unions leave their conversions to DuckDB. */
  readonly hasPlainUnions: boolean
  /** Returns a table alias that the query does not have yet. */
  readonly newAlias: () => string

  constructor(
    step: FrameStep,
    newAlias: () => string,
    options: { isZoned: boolean; hasPlainUnions?: boolean },
  ) {
    this.#step = step
    this.isZoned = options.isZoned
    this.hasPlainUnions = options.hasPlainUnions ?? false
    this.newAlias = newAlias
  }

  error(text: string): ShoalError {
    return stepError(this.#step, text)
  }

  column({ columns }: Select, name: string): Item {
    const item = columns.get(name)
    if (item !== undefined) return item
    if (name === '_commit_timestamp')
      throw this.error(`there is no column "${name}" (${NO_COMMIT_TIMESTAMP})`)
    const ranked = Array.from(columns.keys(), each => ({ each, distance: nameDistance(name, each) }))
    const nearest = ranked.sort((a, b) => a.distance - b.distance).slice(0, SUGGESTED_MAX)
    const names = nearest.map(({ each }) => JSON.stringify(each)).join(', ')
    throw this.error(`there is no column ${JSON.stringify(name)}; the nearest names are ${names}`)
  }

  /** Checks the names of the step's result. */
  columns(items: Iterable<readonly [string, Item]>, advice = 'rename one of them'): Map<string, Item> {
    const quoted = JSON.stringify
    const columns = new Map<string, Item>()
    const taken = new Map<string, string>()
    for (const [name, item] of items) {
      const key = folded(name)
      const other = taken.get(key)
      if (name === '' || name === '__proto__' || name.includes('\0'))
        throw this.error(`no column can be named ${quoted(name)}`)
      if (other === name) throw this.error(`the result would have two columns ${quoted(name)}: ${advice}`)
      if (other !== undefined)
        throw this.error(`SQL cannot tell the columns ${quoted(other)} and ${quoted(name)} apart: ${advice}`)
      taken.set(key, name)
      columns.set(name, item)
    }
    if (columns.size === 0) throw this.error('the result would have no column')
    return columns
  }

  /** Reads a SELECT as a subquery. */
  subquery(select: Select): Select {
    const { inner, schema } = asTable(select)
    return selectAll(inner, this.newAlias(), schema)
  }

  /** Returns the same rows as a SELECT that has not gone beyond `stage`, and into which these expressions fit. */
  extensible(select: Select, stage: number, nodes: readonly ExpressionNode[] = []): Select {
    // COLUMNS(*) would select the hidden columns of fractions too.
    if (hasTemplateCall(nodes, 'columns')) return this.subquery(withoutFractions(select))
    // Windows cannot be nested.
    const stageMax = hasRole(nodes, 'window') ? Math.min(stage, STAGE.GROUPS) : stage
    const isOpen = select.stage <= stageMax && select.limit === undefined
    const read = partsOf(nodes).flatMap(
      node => (node.kind === 'column' && select.columns.get(node.name)) || [],
    )
    // The text of a template may name columns, so they must be real ones.
    const canInline = read.every(({ sql }) => isCopyable(sql)) && !hasTemplate(nodes)
    return isOpen && canInline ? select : this.subquery(select)
  }

  /** Like `extensible`, for a step that repeats rows. The udfs of earlier steps must not run again for each copy. */
  beforeFanOut(input: Select, nodes: readonly ExpressionNode[]): Select {
    return hasUdf(input) ? this.subquery(input) : this.extensible(input, STAGE.ROWS, nodes)
  }

  /** @throws SQL_INVALID if the expressions have a call of this role */
  refuse(role: CallNode['role'], nodes: readonly ExpressionNode[], advice: string): void {
    const call = callsIn(nodes).find(each => each.role === role)
    if (call !== undefined) throw this.error(`${call.name}() ${advice}`)
  }
}

function withoutFractions(select: Select): Select {
  const items = Array.from(
    select.columns,
    ([name, item]) => [name, { ...item, fraction: undefined }] as const,
  )
  return { ...select, columns: new Map(items) }
}

/** Whether a SELECT calls a udf for the rows of its FROM. */
export function hasUdf({ columns, where, order }: Select): boolean {
  const terms = [...columns.values(), ...order.map(({ term }) => term)]
  return terms.some(({ sql }) => callsUdf(sql)) || where.some(callsUdf)
}
