import { timeKindOf } from '../duckdb/parameters.ts'
import type { QuerySettings } from '../../rdd/plan/fragment.ts'
import { DATE, TIMESTAMP, TIMESTAMPTZ, VARCHAR } from '../../rows/types/data-type.ts'
import { parseDeclaredType } from '../../rows/types/declared-types.ts'
import { QueryLineage } from '../lineage/query-lineage.ts'
import { calledName, parameterOf } from '../parser/nodes.ts'
import type { Query } from '../parser/tree.ts'
import type { TableColumn } from '../sources/table-source.ts'

/** The columns of a query's tables with their meanings, by the tables' names in the tree. */
export type TableSchemas = ReadonlyMap<string, readonly TableColumn[]>

/** What a program passes to a query besides its tables. */
export interface QueryInputs {
  settings: Pick<QuerySettings, 'functions'>
  parameters: ReadonlyMap<string, unknown>
}

/** The lineage of a tree, with the types of the query's udfs and parameters. */
export function lineageOf(
  tree: Query,
  tables: TableSchemas,
  { settings, parameters }: QueryInputs,
): QueryLineage {
  return new QueryLineage(tree, tables, call => {
    const udf = settings.functions?.find(({ name }) => name === calledName(call))
    if (udf !== undefined) return parseDeclaredType(udf.name, udf.returns)
    const value = parameters.get(parameterOf(call))
    const time = timeKindOf(value)
    if (time === 'timestamptz') return TIMESTAMPTZ
    if (time === 'timestamp') return TIMESTAMP
    if (time === 'date') return DATE
    return typeof value === 'string' ? VARCHAR : undefined
  })
}
