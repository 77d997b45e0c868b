import { humanBytes } from '../../../base/units.ts'
import type { TouchedFile } from '../../delta/write/transaction.ts'
import { DELETION_VECTORS, isEnabled, VECTORS_CHOSEN } from '../../delta/log/properties.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { hasValidStatistics, liveRowCountOf, rowCountOf } from '../../delta/read/statistics.ts'
import { literal } from '../../duckdb/sql-text.ts'
import type { Session } from '../session.ts'

/** Decides whether a change marks the old rows of a file in a deletion vector, or rewrites the file. */

/** A file that has lost more of its rows is rewritten. */
const DELETED_SHARE_MAX = 0.5
/** A task needs about one byte of memory for each row of a file. */
const FILE_ROWS_MAX = 2 ** 27
/** A statement advises vectors if it rewrites more bytes, to change a smaller share of their rows. */
const ADVISED = { bytes: 64 * 2 ** 20, changedShare: 0.01 } as const

/** Some writers enable vectors in every table, whose other readers may work only as long as there is none. */
export function hasChosenVectors({ metadata, protocol, files, tombstones }: Snapshot): boolean {
  if (!isEnabled(metadata, DELETION_VECTORS) || !protocol.writerFeatures?.includes('deletionVectors'))
    return false
  return (
    isEnabled(metadata, VECTORS_CHOSEN) ||
    [...files.values(), ...tombstones.values()].some(file => file.deletionVector !== undefined)
  )
}

export function takesVector({ add, changed }: TouchedFile): boolean {
  // The protocol requires the row count of a file with a vector.
  const rows = rowCountOf(add)
  if (rows === undefined || rows > FILE_ROWS_MAX || !hasValidStatistics(add)) return false
  return (add.deletionVector?.cardinality ?? 0) + changed <= DELETED_SHARE_MAX * rows
}

/** Warns once for each table in which a few changed rows have cost a large rewrite, unless vectors are turned off. */
export function adviseVectors(
  { connection, warn }: Pick<Session, 'connection' | 'warn'>,
  table: Snapshot,
  rewritten: readonly TouchedFile[],
): void {
  const total = (valueOf: (file: TouchedFile) => number): number =>
    rewritten.reduce((sum, file) => sum + valueOf(file), 0)
  const bytes = total(({ add }) => add.size)
  const changed = total(file => file.changed)
  if (
    bytes <= ADVISED.bytes ||
    changed >= ADVISED.changedShare * total(({ add }) => liveRowCountOf(add) ?? 0)
  )
    return
  const { id, configuration } = table.metadata
  const ids = connection.advisedVectors
  if (ids.has(id) || hasChosenVectors(table) || configuration[DELETION_VECTORS] === 'false') return
  ids.add(id)
  warn(
    `${humanBytes(bytes)} of ${table.path} were rewritten to change ${changed.toLocaleString('en-US')} of their rows. If its other readers support deletion vectors, ` +
      `ALTER TABLE ${literal(table.path)} SET TBLPROPERTIES (${DELETION_VECTORS} = true) avoids that; false turns this warning off`,
  )
}
