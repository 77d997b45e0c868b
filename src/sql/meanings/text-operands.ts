import { isInstant, TIMESTAMPTZ, type DataType } from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { candidatesOf, isOfOneType, partTypes, type Flow } from '../lineage/flows.ts'
import type { Binder } from '../parser/binding/binder.ts'
import { isCall, withArguments, withColumns } from '../parser/nodes.ts'
import { replaceNode, type Query } from '../parser/tree.ts'
import { lineageOf, type QueryInputs, type TableSchemas } from './typed-lineage.ts'

interface QueryWithTexts {
  tree: Query
  binder: Binder
  spec: QueryInputs
  tables: TableSchemas
  /** The same columns with their inferred types. Empty unless a write has some values read as text. */
  inferred: TableSchemas
}

/**
 * A file's value that is read as text gets its inferred type where the query computes with it:
 *
 *   v > 1   →  v::DOUBLE > 1
 *   max(v)  →  arg_max(v, v::DOUBLE)
 */
export async function castTextOperands({
  tree,
  binder,
  spec,
  tables,
  inferred,
}: QueryWithTexts): Promise<void> {
  if (inferred.size === 0) return
  const isReadAsText = ({ source, from, type }: Flow): boolean => {
    if (source.kind !== 'column' || type?.kind === 'text') return false
    let read: DataType | undefined = tables.get(source.table)![source.index]!.type
    for (const step of from) read = read && partTypes(read).get(step)
    return read?.kind === 'text'
  }
  const { operands, extremes } = lineageOf(tree, inferred, spec).uses
  for (const [operand, value] of operands) {
    const type = isOfOneType(value) ? candidatesOf(value).find(isReadAsText)?.type : undefined
    if (type === undefined) continue
    // A cast to TIMESTAMP would drop the offset.
    const cast = await binder.expression(`x::${sqlName(isInstant(type) ? TIMESTAMPTZ : type)}`)
    const typed = withColumns(cast, { x: operand })
    const call = extremes.get(operand)
    if (isCall(call))
      replaceNode(
        call,
        withArguments({ ...call, function_name: `arg_${call.function_name}` }, [operand, typed]),
      )
    else replaceNode(operand, { ...typed, alias: operand.alias })
  }
}
