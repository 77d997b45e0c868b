import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/job-runner.ts'
import { BLOB, BOOLEAN, DOUBLE, INSTANT, VARCHAR } from '../../../rows/types/data-type.ts'
import { deltaName } from '../../../rows/types/delta-types.ts'
import type { Txn } from '../log/actions.ts'
import { ancestry } from '../log/ancestry.ts'
import { duckTypeOf, fieldNamed, holdsText, type DeltaType, type Field } from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { statisticsOf } from '../read/statistics.ts'
import { DECLARED_TYPE, typesIn } from './table-schema.ts'
import type { GivenColumn } from './table-layout.ts'

/** Warnings for saves that follow their options, with an effect that is rarely wanted. */

const SHOWN_COLUMNS_MAX = 10
/** The types that ordinary JavaScript values get without a declaration. */
const INFERRED_TYPES = new Set([VARCHAR, DOUBLE, BOOLEAN, BLOB, INSTANT].map(deltaName))

/** Names the types and NOT NULL constraints that an overwrite has dropped from columns that it keeps. */
export function overwriteWarning(
  base: Snapshot,
  written: Snapshot,
  columns: readonly GivenColumn[],
): string | undefined {
  const losses = written.fields.flatMap((field, at) => {
    const before = fieldNamed(base.fields, field.name)
    if (before === undefined) return []
    const lacksValues = isUntyped(before, base) || isUntyped(field, written)
    const keepsType = !(DECLARED_TYPE in before.metadata) && isAlike(before.type, field.type, lacksValues)
    const losesType = !columns[at]!.isDeclared && !keepsType
    if (before.nullable && !losesType) return []
    const declared = before.metadata[DECLARED_TYPE]
    const type = typeof declared === 'string' ? declared : duckTypeOf(before.type)
    return `"${field.name}" from ${type}${before.nullable ? '' : ' NOT NULL'} to ${duckTypeOf(field.type)}`
  })
  if (losses.length === 0) return undefined
  const shown =
    losses.slice(0, SHOWN_COLUMNS_MAX).join(', ') + (losses.length > SHOWN_COLUMNS_MAX ? ', …' : '')
  return (
    `the overwrite of ${base.path} has changed ${shown}: mergeSchema: true keeps a table's types and NOT NULL, ` +
    `and RESTORE of version ${base.version} brings them back. CREATE OR REPLACE TABLE changes them on purpose`
  )
}

/** A column that had only nulls became VARCHAR for lack of a better type. */
export function isUntyped(field: Field, { files }: Snapshot): boolean {
  const statistics = statisticsOf(field)
  return holdsText(field.type) && files.size > 0 && files.values().every(add => statistics(add).hasOnlyNulls)
}

/**
 * Structs may gain, lose and reorder fields, as a table does its columns.
 * @param mayLackValues A VARCHAR may stand for any inferred type. Statistics cannot rule that out for nested values.
 */
function isAlike(before: DeltaType, after: DeltaType, mayLackValues = true): boolean {
  if (mayLackValues && holdsText(before)) return true
  if (mayLackValues && holdsText(after))
    return typesIn(before).every(type => typeof type !== 'string' || INFERRED_TYPES.has(type))
  if (typeof before === 'string' || typeof after === 'string') return before === after
  if (before.type === 'array') return after.type === 'array' && isAlike(before.elementType, after.elementType)
  if (before.type === 'map')
    return (
      after.type === 'map' &&
      isAlike(before.keyType, after.keyType) &&
      isAlike(before.valueType, after.valueType)
    )
  return (
    after.type === 'struct' &&
    before.fields.every(({ name, type }) => isAlike(type, fieldNamed(after.fields, name)?.type ?? type))
  )
}

/** Explains a save that `txnVersion` skips, unless it repeats the latest batch and the table still holds that. */
export async function skipWarning(
  files: FileResolver,
  table: Snapshot,
  { appId, version }: Txn,
  options: AbortOptions,
): Promise<string | undefined> {
  const recorded = table.transactions.get(appId)!
  const skipped = `the write to ${table.path} with txnAppId ${JSON.stringify(appId)} and txnVersion ${version} was skipped`
  const remedy = `to write these rows, pass a higher txnVersion than ${recorded.version}, or another txnAppId`
  if (version < recorded.version)
    return `${skipped}, because the table has recorded ${recorded.version}: ${remedy}`
  const undoing = await undoingVersion(files, table, recorded, options)
  if (undoing === undefined) return undefined
  return `${skipped}, although version ${undoing} has since restored, emptied or replaced the table: ${remedy}`
}

/** Searches the log backwards for a commit that has discarded the rows of `txn`. The record outlives them. */
async function undoingVersion(
  files: FileResolver,
  table: Snapshot,
  txn: Txn,
  { signal }: AbortOptions,
): Promise<number | undefined> {
  for await (const { version, txns, replacesAllRows, restored } of ancestry({ files, signal }, table)) {
    if (txns.has(txn.appId)) return undefined
    if (replacesAllRows) return version
    if (restored !== undefined && restored.transactions.get(txn.appId)?.version !== txn.version)
      return version
  }
  return undefined
}
