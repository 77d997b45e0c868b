import type { Snapshot } from '../../delta/log/snapshot.ts'
import { literal } from '../../duckdb/sql-text.ts'
import type { SharedLookup } from '../../sources/catalog/named-tables.ts'
import { deltaSource } from '../../sources/delta/delta-source.ts'

/** How the names of a query are resolved. */
export interface Binding {
  /** The query is to be stored as the view of this name. */
  view?: string | undefined
  pins?: Pins | undefined
}

/** Makes all queries of a statement see the same versions of tables, and the same time. */
export class Pins {
  readonly files: SharedLookup['files'] = new Map()
  readonly tables: SharedLookup['tables'] = new Map()
  /** The value and type of `now()` and the like, by their text. */
  readonly clocks = new Map<string, [string, string]>()

  /** Binds a name to the files of a snapshot. @param filename Adds a column of this name with each row's file. */
  bind(name: string, snapshot: Snapshot, filename?: string): void {
    const options = new Map(filename === undefined ? [] : [['filename', literal(filename)]])
    this.tables.set(name, lookup =>
      deltaSource({ snapshot, isLatest: true, resolver: lookup.resolver }, options, lookup),
    )
  }
}
