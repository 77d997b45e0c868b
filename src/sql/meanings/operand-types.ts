import type { DataType, TypedColumn } from '../../rows/types/data-type.ts'
import { folded } from '../duckdb/sql-text.ts'
import type { ValueLineage } from '../lineage/flows.ts'
import type { QueryLineage } from '../lineage/query-lineage.ts'
import { constantValue, parameterOf, signature } from '../parser/nodes.ts'
import type { Operand } from '../parser/operand-groups.ts'
import { isExpression, type Expression, type Query } from '../parser/tree.ts'
import { typeIn, type QueryPart } from '../parser/binding/type-probe.ts'
import type { CheckedQuery } from './loss-warnings.ts'
import { marked } from './result-instants.ts'

/**
 * The types of a query's operands. They come from an operand's *lineage*, which lists the columns and constants that flow into
 * it, where that is certain. Otherwise a *probe* asks DuckDB.
 */
export class OperandTypes {
  readonly #query: CheckedQuery
  #resolved: QueryLineage | undefined
  /** Long conditions repeat their operands, and each probe binds the whole query. */
  readonly #probed = new Map<Query, Map<string, Promise<DataType | undefined>>>()

  constructor(query: CheckedQuery) {
    this.#query = query
  }

  /** Undefined if DuckDB does not tell. @param scope The innermost query that has the operand. */
  async of(operand: Operand, scope: Query): Promise<DataType | undefined> {
    const traced = this.traced(operand)
    if (traced !== undefined) return traced
    const { part, column } = operand
    const type =
      column === undefined
        ? await this.#probe(part, scope)
        : columnAt(await this.columnsOf(part, scope), column)
    return type && this.withMeaning(type, operand)
  }

  /** The type of a value that is passed on from sources of one type. It needs no probe. */
  traced(operand: Operand): DataType | undefined {
    const flows = this.lineageOf(operand)
    const type = flows[0]?.type
    const isCertain = flows.every(
      flow => flow.how === 'passed' && flow.to.length === 0 && signature(flow.type) === signature(type),
    )
    return isCertain ? type : undefined
  }

  /** Those of a table or inner query. */
  async columnsOf(part: QueryPart, scope: Query): Promise<readonly TypedColumn[]> {
    const row = await this.#probe(part, scope)
    return row?.kind === 'struct' ? row.fields : []
  }

  /** Marks the instants in a type that DuckDB has given. */
  withMeaning(type: DataType, operand: Operand): DataType {
    return this.#query.spec.isZoned ? type : marked(type, this.lineageOf(operand), undefined)
  }

  get lineage(): QueryLineage {
    return (this.#resolved ??= this.#query.lineage())
  }

  lineageOf({ part, column }: Operand): ValueLineage {
    const { lineage } = this
    return isExpression(part) ? lineage.ofExpression(part) : lineage.ofColumn(part, column)
  }

  /** The value of a literal or parameter. Undefined for other expressions. */
  valueOf(operand: Expression): unknown {
    return constantValue(operand) ?? this.#query.spec.parameters.get(parameterOf(operand))
  }

  /** The value of a literal or parameter, if that is a text. */
  textOf(operand: Expression): string | undefined {
    const value = this.valueOf(operand)
    return typeof value === 'string' ? value : undefined
  }

  #probe(part: QueryPart, scope: Query): Promise<DataType | undefined> {
    const { tree, binder } = this.#query
    const known = this.#probed.getOrInsertComputed(scope, () => new Map())
    return known.getOrInsertComputed(signature(part), () => typeIn(tree, part, binder))
  }
}

function columnAt(columns: readonly TypedColumn[], column: string | number): DataType | undefined {
  const found =
    typeof column === 'number' ? columns[column] : columns.find(({ name }) => folded(name) === folded(column))
  return found?.type
}
