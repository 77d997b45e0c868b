import { z } from 'zod'
import { identifier } from '../../duckdb/sql-text.ts'
import type { Action } from '../log/actions.ts'
import { commitInfoOf } from '../log/history.ts'
import { fieldsByPath, holdsInstants, typeChangesOf, type Field } from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { isWidening } from '../log/widening.ts'

/** What a commit's new schema means to a reader of changes. Added columns need neither field. */
export interface SchemaChange {
  /** Why its changes do not continue the earlier ones. */
  fault?: string
  /** A column has a new type, and the same values. Values that were deleted earlier may not fit that type. */
  widens?: boolean
}

/** Shoal's mark on a change of type that keeps all values, as in a column of NULLs. */
const KEEPS_VALUES = z.object({ operationParameters: z.object({ keepsValues: z.literal('true') }) })

/** @param actions Those of the commit between the two versions. */
export function schemaChangeOf(before: Snapshot, after: Snapshot, actions: readonly Action[]): SchemaChange {
  if (before.metadata === after.metadata) return {}
  const faultOf = (what: string): SchemaChange => ({ fault: `version ${after.version} ${what}` })
  const later = fieldsByName(after)
  let widens = false
  for (const [name, from] of fieldsByName(before)) {
    const to = later.get(name)
    if (to === undefined || storedName(from) !== storedName(to)) {
      const renamed =
        from.physicalName && later.values().find(each => each.physicalName === from.physicalName)
      return faultOf(
        renamed ? `renamed column ${name} to ${identifier(renamed.name)}` : `removed column ${name}`,
      )
    }
    if (formOf(from) === formOf(to)) continue
    if (!keepsValues(from, to, actions)) return faultOf(`changed column ${name}`)
    widens = true
  }
  const isSame = before.metadata.partitionColumns.join('\0') === after.metadata.partitionColumns.join('\0')
  return isSame ? { widens } : faultOf('changed the partition columns')
}

function keepsValues(from: Field, to: Field, actions: readonly Action[]): boolean {
  const isWider = isWidening(from.type, to.type) && holdsInstants(from) === holdsInstants(to)
  // Delta's feature typeWidening is always exact, and may share its commit with a write.
  if (isWider && typeChangesOf(to).length > typeChangesOf(from).length) return true
  if (actions.some(({ add, remove }) => (add ?? remove)?.dataChange)) return false
  return isWider || KEEPS_VALUES.safeParse(commitInfoOf(actions)).success
}

/** All columns and nested fields, by their names in SQL. */
function fieldsByName({ fields }: Snapshot): Map<string, Field> {
  const all = fieldsByPath({ type: 'struct', fields })
  return new Map(all.map(([path, field]) => [path.map(identifier).join('.'), field]))
}

function storedName({ physicalName, name }: Field): string {
  return physicalName ?? name
}

/** A field's type without the fields of its structs, which are compared on their own. */
function formOf(field: Field): string {
  return JSON.stringify([field.type, holdsInstants(field)], ['type', 'elementType', 'keyType', 'valueType'])
}
