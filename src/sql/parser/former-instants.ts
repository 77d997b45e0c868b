import { getOrInsert } from '../../base/maps.ts'
import {
  containsType,
  TIMESTAMP,
  transformType,
  type DataType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import type { Binder } from './binder.ts'
import { argumentsOf } from './nodes.ts'
import { isExpression, isFrom, replaceNode, type Expression, type Query } from './tree.ts'
import { inBindOrder, typeIn, withReplaced } from './type-probe.ts'

/**
 * Up to 0.4.0, a JSON time with a zone was a TIMESTAMP, which programs made an instant with `AT TIME ZONE 'UTC'`. That would
 * now give a wall-clock time, so this removes the conversion from the tree.
 * @param schemas By the tables' names in the tree.
 * @returns a warning for each removal
 */
export async function keepFormerInstants(
  query: Query,
  schemas: ReadonlyMap<string, readonly TypedColumn[]>,
  binder: Binder,
): Promise<Set<string>> {
  const formerValues = new Map<string, { key: string; value: Expression }[]>()
  for (const [table, columns] of schemas)
    for (const { name, type } of columns.filter(column => containsType(column.type, isJsonTime))) {
      const formerType = transformType(type, part => (isJsonTime(part) ? TIMESTAMP : part))
      const value = await binder.expression(`NULL::${sqlName(formerType)}`)
      getOrInsert(formerValues, table, () => []).push({ key: name, value })
    }
  const asBefore = (node: object): object | undefined =>
    isFrom(node) && node.type === 'BASE_TABLE'
      ? withReplaced(node, formerValues.get(node.table_name) ?? [])
      : undefined
  const warnings = new Set<string>()
  for (const [call] of formerValues.size === 0 ? [] : inBindOrder(query, query)) {
    if (!isExpression(call) || call.function_name !== 'timezone') continue
    const [zone, time] = argumentsOf(call)
    if (time === undefined || !/^(?:etc\/)?(?:utc|gmt)$/i.test(String(zone?.value?.value))) continue
    if ((await typeIn(query, time, binder))?.kind !== 'timestamptz') continue
    if ((await typeIn(query, time, binder, asBefore))?.kind !== 'timestamp') continue
    const sql = await binder.printExpression(time)
    warnings.add(
      `${sql} comes from JSON times with a zone, so it is an instant already, and AT TIME ZONE 'UTC' leaves it one: ` +
        `remove that, or write ${sql}::TIMESTAMPTZ AT TIME ZONE 'UTC' for the wall-clock time in UTC`,
    )
    replaceNode(call, { ...time, alias: call.alias })
  }
  return warnings
}

function isJsonTime(type: DataType): boolean {
  return type.kind === 'timestamptz' && type.meaning === 'json-time'
}
