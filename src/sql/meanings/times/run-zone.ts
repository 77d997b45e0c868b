import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { withZones } from '../../duckdb/values/instants.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { copied, tablesIn, type Query } from '../../parser/tree.ts'
import { DayConversion, type DateColumn, type DaySettings } from './day-conversion.ts'
import { QueryLineage } from '../../lineage/query-lineage.ts'
import { dependsOnZone } from '../../parser/traits/zone-dependence.ts'

interface UtcQuery {
  tree: Query
  /** By the tables' names in the tree. */
  schemas: ReadonlyMap<string, readonly TypedColumn[]>
  dates: readonly DateColumn[]
  /** The expressions such as `current_date` that it has read. */
  clocks: readonly string[]
}

/** The receivers of warnings that have had this one. */
const warned = new WeakSet<object>()

/** Warns a submitted program once if a query that names no time zone would give another result in the program's. */
export async function warnOfRunZone(
  { tree, schemas, dates, clocks }: UtcQuery,
  spec: DaySettings & { runZone: string | undefined; environment: { onWarning: (text: string) => void } },
  binder: Binder,
): Promise<void> {
  const { runZone, environment } = spec
  if (runZone === undefined || warned.has(environment.onWarning)) return
  const twinOf = (table: string): string => (schemas.has(table) ? `${table}_zoned` : table)
  const zoned = copied(tree)
  for (const [name, columns] of schemas) await binder.declare(twinOf(name), withZones(columns))
  for (const table of tablesIn(zoned)) table.table_name = twinOf(table.table_name)
  const twins = dates.map(each => ({ ...each, table: twinOf(each.table) }))
  const lineage = new QueryLineage(
    zoned,
    new Map(Array.from(schemas, ([name, columns]) => [twinOf(name), columns])),
  )
  await new DayConversion(zoned, lineage, twins, spec, binder).convert()
  if (!(await dependsOnZone(await binder.print(zoned), clocks, runZone, binder.database))) return
  warned.add(environment.onWarning)
  environment.onWarning(
    `this run's time zone is ${runZone}, but its SQL computes days and hours in UTC: ` +
      `pass { timeZone: '${runZone}' } to the query, or { timeZone: 'UTC' } to keep UTC`,
  )
}
