import { sqlName } from '../../rows/types/duckdb-types.ts'
import { declaration, mayBeRespelled, withType } from '../delta/write/file-text.ts'
import { lacksValues } from '../delta/write/wider-types.ts'
import {
  isInstant,
  isJsNumber,
  VARCHAR,
  type DataType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import {
  contains,
  NO_ORIGINS,
  type ColumnOrigins,
  type FileColumn,
  type FileValue,
  type PassedValue,
} from '../duckdb/values/file-values.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import {
  candidatesOf,
  partOf,
  startsWith,
  type Flow,
  type Path,
  type Source,
  type ValueLineage,
} from '../lineage/flows.ts'
import type { QueryLineage } from '../lineage/query-lineage.ts'
import type { ActionContext } from '../planner/steps/step-runner.ts'
import type { TableSource } from '../sources/table-source.ts'

/**
 * The values of CSV and JSON files that reach the columns of a query.
 * @param sources By their names in the tree.
 * @throws SQL_INVALID if it compares their fractions with a text column
 */
export async function fileOrigins(
  columns: readonly TypedColumn[],
  lineage: QueryLineage,
  sources: ReadonlyMap<string, TableSource>,
  action: ActionContext,
): Promise<ColumnOrigins> {
  const tables = new Map<string, ColumnOrigins>()
  for (const [name, source] of sources) tables.set(name, (await source.origins?.(action)) ?? NO_ORIGINS)
  const readsFiles = tables.values().some(({ values }) => values.flat().length > 0)
  if (!readsFiles) return NO_ORIGINS
  const origins = new QueryOrigins(columns, lineage, tables)
  const [value] = origins.comparedWithText().flatMap(each => withType(each) ?? [])
  if (value !== undefined)
    throw sqlInvalid(
      `"${value.column.name}" of the files was inferred as ${sqlName(value.type)} and is compared with a text column, so 1.10 would match ` +
        `'1.1': to compare their texts, ${declaration(value, VARCHAR)}. To compare numbers, declare it as a number`,
    )
  return origins
}

/** A value of files in a column of one of the query's tables. */
interface Input {
  passed: PassedValue
  source: Source
  /** Those of that table. */
  origins: ColumnOrigins
}

class QueryOrigins implements ColumnOrigins {
  readonly values: ColumnOrigins['values']
  readonly #columns: readonly TypedColumn[]
  readonly #results: readonly ValueLineage[]
  readonly #lineage: QueryLineage
  readonly #tables: ReadonlyMap<string, ColumnOrigins>
  readonly #inputs: ReadonlyMap<FileColumn, Input[]>

  constructor(
    columns: readonly TypedColumn[],
    lineage: QueryLineage,
    tables: ReadonlyMap<string, ColumnOrigins>,
  ) {
    this.#columns = columns
    this.#lineage = lineage
    this.#tables = tables
    const inputs = [...tables].flatMap(([table, origins]) =>
      origins.values.flatMap((values, index) =>
        values.map(passed => ({ passed, source: lineage.sourceOf(table, index), origins })),
      ),
    )
    this.#inputs = Map.groupBy(inputs, ({ passed }) => passed.column)
    this.#results = lineage.result(columns).map(({ value }) => value)
    this.values = this.#results.map(value => value.flatMap(flow => this.#carriedBy(flow)))
  }

  async isFixed(value: FileValue, action: ActionContext): Promise<boolean> {
    if (await this.#isUsed(value, action)) return true
    // As text, it would turn the other branches of a union into text, in DuckDB's spelling.
    const typed = withType(value)
    const mayPrint = typed !== undefined && mayBeRespelled(typed) && !this.#lineage.uses.comparesBranches
    for (const branch of this.#branchesWith(value)) {
      if (branch.type?.kind === 'text') continue
      const others = this.#carriedBy(branch)
      if (others.length === 0 && !(mayPrint && isPrintedAsStored(branch.type))) return true
      for (const other of others) if (await this.#isUsed(other, action)) return true
    }
    return false
  }

  isOperand(value: FileValue): boolean {
    const operands = this.#lineage.uses.operands.values()
    return operands.some(flows =>
      flows.some(flow => this.#carriedBy(flow).some(each => contains(value, each))),
    )
  }

  /** The fractions of CSV files that the query compares with a text column, as numbers or in SQL's spelling. */
  comparedWithText(): FileValue[] {
    const isText = ({ source, type, how }: Flow): boolean =>
      source.kind === 'column' && how === 'passed' && type?.kind === 'text' && !lacksValues(type)
    const fractions = this.#lineage.uses.comparisons.flatMap(operands =>
      operands.filter(
        ({ type, to }) =>
          type?.kind === 'float' && operands.some(other => isText(other) && startsWith(other.to, to)),
      ),
    )
    return fractions.flatMap(flow => this.#carriedBy(flow)).filter(({ column }) => column.reader === 'csv')
  }

  /** Whether this query, or one that it reads, relies on the inferred type. */
  async #isUsed(value: FileValue, action: ActionContext): Promise<boolean> {
    const { uses } = this.#lineage
    const typed = withType(value)
    // Other values keep their spelling anyway, or need more than a cast.
    const mayCast = typed !== undefined && mayBeRespelled(typed) && value.column.notation === undefined
    for (const { source, passed, origins } of this.#inputs.get(value.column) ?? []) {
      const isUsedAt = (path: Path): boolean =>
        mayCast
          ? !uses.acceptsText(source, path)
          : uses.reads(source, path) || uses.combinedWith(source, path).length > 0
      if (pathsTo(value, [passed]).some(isUsedAt) || (await origins.isFixed(value, action))) return true
    }
    return false
  }

  /** All that the result may have in the place of a value, unless that is text anyway. */
  #branchesWith(value: FileValue): ValueLineage {
    return this.#results.flatMap((result, at) => {
      if (result.length === 1 || this.#columns[at]!.type.kind === 'text') return []
      return pathsTo(value, this.values[at]!).flatMap(path => candidatesOf(path.reduce(partOf, result)))
    })
  }

  /** The values of files that a flow passes on, as they are or as text. */
  #carriedBy({ source, from, to, how }: Flow): PassedValue[] {
    if (source.kind !== 'column' || how === 'computed' || how === 'adjusted') return []
    const inColumn = this.#tables.get(source.table)!.values[source.index] ?? []
    return inColumn.flatMap(({ column, path, nestedAt = [], isIndirect = false }) => {
      if (!startsWith(from, nestedAt) && !startsWith(nestedAt, from)) return []
      return {
        column,
        path: [...path, ...from.slice(nestedAt.length)],
        nestedAt: [...to, ...nestedAt.slice(from.length)],
        isIndirect: isIndirect || how !== 'passed',
      }
    })
  }
}

/** Whether a cast to text spells such values as a write to a text column does. */
function isPrintedAsStored(type: DataType | undefined): boolean {
  return type === undefined || !(isInstant(type) || isJsNumber(type))
}

/** Where a value is in a column that has these. */
function pathsTo(value: FileValue, passed: readonly PassedValue[]): Path[] {
  return passed
    .filter(each => contains(each, value))
    .map(({ path, nestedAt = [] }) => [...nestedAt, ...value.path.slice(path.length)])
}
