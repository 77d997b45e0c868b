import { inspect, isDeepStrictEqual } from 'node:util'
import { printable } from '../../../base/printable.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { newSchema } from '../../delta/write/table-layout.ts'
import type { Origin } from './mirror-origin.ts'
import type { Position, PresentPosition } from './mirror-position.ts'
import type { SourceDeclarations } from './mirror-types.ts'

/** A refresh that has committed a version. */
export interface Refreshed {
  path: string
  /** The version before it. Undefined if it has created the table. */
  table: Snapshot | undefined
  columns: readonly TypedColumn[]
  /** The rows that it has fetched. */
  rowCount: number
  /** Undefined if the table had no valid position. */
  last: Position | undefined
  position: PresentPosition
  declared: SourceDeclarations
  origin: Origin
}

/** Each describes a change, so a scheduled refresh does not repeat it. */
export function refreshWarnings(refreshed: Refreshed): string[] {
  const ofColumns = hasNewColumns(refreshed) ? textWarning(refreshed) : undefined
  return [hiddenRowsWarning(refreshed), ofColumns].filter(warning => warning !== undefined)
}

/** Many types are stored as text, so only the position shows a change between them. */
function hasNewColumns({ table, columns, last, position }: Refreshed): boolean {
  if (table === undefined) return true
  if (last?.columns !== undefined) return last.columns !== position.columns
  return !isDeepStrictEqual(table.fields, newSchema(columns, [], []).fields)
}

function textWarning({ path, declared: { asText } }: Refreshed): string | undefined {
  if (asText.length === 0) return undefined
  const list = asText.map(({ name, source }) => `${inspect(name)} (${printable(source.sql)})`).join(', ')
  return `the option types stores ${list} of ${path} as text, in which '9' sorts after '10': cast the values in the queries that compare them`
}

/** A first call has no rows to lose, and a new tenant may have none. */
function hiddenRowsWarning({ path, table, origin, rowCount }: Refreshed): string | undefined {
  if (table !== undefined || rowCount > 0 || origin.secured.length === 0) return undefined
  return (
    `${path} is empty, and row security may hide the rows of ${printable(origin.secured.join(', '))} from this role: ` +
    `give the role a policy or BYPASSRLS, and mirror the table again`
  )
}
