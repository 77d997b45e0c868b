import type { Snapshot } from '../delta/log/snapshot.ts'
import { literal } from '../duckdb/sql-text.ts'
import type { SharedLookup } from '../sources/catalog/named-tables.ts'
import { deltaSource } from '../sources/delta/delta-source.ts'
import type { FileValue } from '../duckdb/values/file-values.ts'
import type { SqlValue } from '../duckdb/parameters.ts'

/** How a query of a statement is bound and planned. */
export interface Binding {
  /** The query is to be stored as the view of this name. */
  view?: string | undefined
  pins?: Pins | undefined
  /** The values of files to read as text. */
  texts?: readonly FileValue[]
  /** Its sources get the columns of all their files. */
  mergesSchema?: boolean
  /** Only its DataFrames do, which an INSERT matches by name. */
  mergesFrames?: boolean
  /** Overrides the number of tasks per step. */
  parts?: number
  /** The parameters of a generated query. @default those of the script */
  values?: Record<string, SqlValue> | undefined
}

/** Makes all queries of a statement see the same versions of tables, and the same time. */
export class Pins {
  readonly files: SharedLookup['files'] = new Map()
  readonly tables: SharedLookup['tables'] = new Map()
  /** The value and type of `now()` and the like, by their text. */
  readonly clocks = new Map<string, [string, string]>()
  /** For each bound name, which of its columns of `Date` values hold only days. All files of a table share the answers. */
  readonly days = new Map<string, Map<string, boolean>>()

  /**
   * Binds a name to the files of a snapshot.
   * @param filename Adds a column of this name with each row's file.
   * @param rowNumber Adds one with its number in that file.
   */
  bind(name: string, snapshot: Snapshot, filename?: string, rowNumber?: string): void {
    const options = new Map(filename === undefined ? [] : [['filename', literal(filename)]])
    this.days.set(
      name,
      this.days.getOrInsertComputed(snapshot.path, () => new Map()),
    )
    this.tables.set(name, lookup =>
      deltaSource(
        { snapshot, isLatest: true, isPinned: true, resolver: lookup.resolver, rowNumber },
        options,
        lookup,
      ),
    )
  }
}
