import { getOrInsert } from '../../base/maps.ts'
import {
  containsType,
  JSON_TEXT,
  TIMESTAMP,
  TIMESTAMPTZ,
  transformType,
  VARCHAR,
  type DataType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../rows/types/duckdb-types.ts'
import type { Binder } from './binder.ts'
import { argumentsOf, calledName, constantValue, functionCall } from './nodes.ts'
import { isExpression, isFrom, replaceNode, type Expression, type Query } from './tree.ts'
import { inBindOrder, typeIn, withReplaced } from './type-probe.ts'

/**
 * Earlier releases inferred other types for some JSON values, and programs converted those themselves. This adapts such
 * conversions in the tree, so that they keep their results:
 * - Up to 0.4.0, a time with a zone was a TIMESTAMP. `AT TIME ZONE 'UTC'` made it an instant, and would now undo that.
 * - Up to 0.5.0, strings with some numbers among them were JSON. `->> '$'` removed their quotes, and would now fail.
 * @param schemas By the tables' names in the tree.
 * @returns warnings
 */
export async function keepFormerConversions(
  query: Query,
  schemas: ReadonlyMap<string, readonly TypedColumn[]>,
  binder: Binder,
): Promise<Set<string>> {
  const formerValues = new Map<string, { key: string; value: Expression }[]>()
  for (const [table, columns] of schemas)
    for (const { name, type } of columns) {
      if (!containsType(type, part => formerType(part) !== part)) continue
      const value = await binder.expression(`NULL::${sqlName(transformType(type, formerType))}`)
      getOrInsert(formerValues, table, () => []).push({ key: name, value })
    }
  const asBefore = (node: object): object | undefined =>
    isFrom(node) && node.type === 'BASE_TABLE'
      ? withReplaced(node, formerValues.get(node.table_name) ?? [])
      : undefined
  const hasChanged = async (value: Expression, from: DataType, to: DataType): Promise<boolean> =>
    isSameType(to, await typeIn(query, value, binder)) &&
    isSameType(from, await typeIn(query, value, binder, asBefore))

  const warnings = new Set<string>()
  for (const [call] of formerValues.size === 0 ? [] : inBindOrder(query, query)) {
    if (!isExpression(call)) continue
    const [json] = UNQUOTING.has(calledName(call)) ? argumentsOf(call) : []
    if (json !== undefined && (await hasChanged(json, JSON_TEXT, VARCHAR)))
      replaceNode(json, functionCall('to_json', [{ ...json }]))
    const time = timeAtUtc(call)
    if (time !== undefined && (await hasChanged(time, TIMESTAMP, TIMESTAMPTZ))) {
      warnings.add(instantWarning(await binder.printExpression(time)))
      replaceNode(call, { ...time, alias: call.alias })
    }
  }
  return warnings
}

const UNQUOTING = new Set<string | undefined>(['->>', 'json_extract_string', 'json_extract_path_text'])

function formerType(type: DataType): DataType {
  if (type.kind === 'timestamptz' && type.meaning === 'json-time') return TIMESTAMP
  return type.kind === 'text' && type.meaning === 'mixed-json' ? JSON_TEXT : type
}

/** The `time` of `time AT TIME ZONE 'UTC'`. Undefined for other expressions. */
function timeAtUtc(call: Expression): Expression | undefined {
  const [zone, time] = calledName(call) === 'timezone' ? argumentsOf(call) : []
  return /^(?:etc\/)?(?:utc|gmt)$/i.test(String(constantValue(zone))) ? time : undefined
}

function instantWarning(sql: string): string {
  return (
    `${sql} comes from JSON times with a zone, so it is an instant already, and AT TIME ZONE 'UTC' leaves it one: ` +
    `remove that, or write ${sql}::TIMESTAMPTZ AT TIME ZONE 'UTC' for the wall-clock time in UTC`
  )
}
