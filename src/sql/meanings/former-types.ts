import { containsType, isInstant, type DataType, type TypedColumn } from '../../rows/types/data-type.ts'
import { candidatesOf } from '../lineage/flows.ts'
import { QueryLineage } from '../lineage/query-lineage.ts'
import type { Binder } from '../parser/binding/binder.ts'
import { isOfFormerView } from '../parser/rewrites/former-views.ts'
import { argumentsOf, calledName, constantValue, functionCall } from '../parser/nodes.ts'
import { isExpression, queriesIn, replaceNode, type Expression, type Query } from '../parser/tree.ts'
import { inBindOrder, typeIn } from '../parser/binding/type-probe.ts'

/**
 * Earlier releases inferred other types for some JSON values, and views converted those themselves. This adapts such
 * conversions in the text of views without `sqlVersion`, so that they keep their results:
 * - Up to 0.4.0, a time with a zone was a TIMESTAMP. `AT TIME ZONE 'UTC'` made it an instant, and would now undo that.
 * - Up to 0.5.0, strings with some numbers among them were JSON. `->> '$'` removed their quotes, and would now fail.
 *
 *     SELECT seen AT TIME ZONE 'UTC', answer ->> '$'
 *     SELECT seen, to_json(answer) ->> '$'
 *
 * @param schemas By the tables' names in the tree.
 * @returns warnings
 */
export async function keepFormerConversions(
  query: Query,
  schemas: ReadonlyMap<string, readonly TypedColumn[]>,
  binder: Binder,
): Promise<Set<string>> {
  const warnings = new Set<string>()
  if (!queriesIn(query).some(isOfFormerView)) return warnings
  const columns = [...schemas.values()].flat()
  if (!columns.some(({ type }) => containsType(type, hadOtherType))) return warnings
  const lineage = new QueryLineage(query, schemas)
  const hasBecome = async (value: Expression, kind: DataType['kind']): Promise<boolean> => {
    const types = candidatesOf(lineage.ofExpression(value)).flatMap(({ type }) => type ?? [])
    if (!types.some(type => type.kind === kind && hadOtherType(type)) || types.some(wasInstant)) return false
    return (await typeIn(query, value, binder))?.kind === kind
  }

  for (const [call, scope] of inBindOrder(query, query)) {
    if (!isExpression(call) || !isOfFormerView(scope)) continue
    const [json] = UNQUOTING.has(calledName(call)) ? argumentsOf(call) : []
    if (json !== undefined && (await hasBecome(json, 'text')))
      replaceNode(json, functionCall('to_json', [{ ...json }]))
    const time = timeAtUtc(call)
    if (time !== undefined && (await hasBecome(time, 'timestamptz'))) {
      warnings.add(instantWarning(await binder.printExpression(time)))
      replaceNode(call, { ...time, alias: call.alias })
    }
  }
  return warnings
}

const UNQUOTING = new Set<string | undefined>(['->>', 'json_extract_string', 'json_extract_path_text'])

function hadOtherType(type: DataType): boolean {
  return 'meaning' in type && (type.meaning === 'json-time' || type.meaning === 'mixed-json')
}

/** Beside such a value, a time of JSON has always become an instant. */
function wasInstant(type: DataType): boolean {
  return isInstant(type) || (type.kind === 'timestamptz' && !hadOtherType(type))
}

/** The `time` of `time AT TIME ZONE 'UTC'`. Undefined for other expressions. */
function timeAtUtc(call: Expression): Expression | undefined {
  const [zone, time] = calledName(call) === 'timezone' ? argumentsOf(call) : []
  return /^(?:etc\/)?(?:utc|gmt)$/i.test(String(constantValue(zone))) ? time : undefined
}

function instantWarning(sql: string): string {
  return (
    `a view of an earlier release has ${sql} AT TIME ZONE 'UTC', which leaves that JSON time an instant. Store the view again ` +
    `with CREATE OR REPLACE VIEW: without the clause to keep its result, or with it for the wall-clock time in UTC`
  )
}
