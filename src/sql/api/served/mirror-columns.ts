import { LRUCache } from 'lru-cache'
import { badContent } from '../../../base/content/bad-content.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import {
  SOURCE_TYPES,
  sourceTypesOf,
  type Collation,
  type SourceColumn,
  type SourceTypes,
} from '../../delta/log/source-types.ts'
import { Binder } from '../../parser/binder.ts'
import { readStatement } from '../../parser/statement.ts'
import type { ActionContext } from '../../planner/steps/step-runner.ts'
import { View } from '../../sources/catalog/views.ts'
import type { TableLookup } from '../../sources/files-source.ts'
import type { TableSource } from '../../sources/table-source.ts'
import { columnNamed, pickedColumns, type Origins } from './picked-columns.ts'

/** What a mirror records about one of its columns. */
export interface MirrorFacts {
  /** Its type in PostgreSQL. Absent if the column is not stored as the connector stores that type. */
  source?: SourceColumn | undefined
  /** Its place in the primary key, from 0. */
  keyPosition?: number | undefined
  /** Another write has followed the last refresh, so values may not be as PostgreSQL prints them, and keys may repeat. */
  isAltered?: boolean | undefined
  /** That of the source's database, for the texts that are computed from other types. */
  defaultCollation?: Collation | undefined
}

export type MirrorColumn = TypedColumn & MirrorFacts

/** By a table's id and version. */
const alteredVersions = new LRUCache<string, boolean>({ max: 1_000 })

/** Adds the records of mirrors to the columns of the tables and views that one query reads. */
export class MirrorColumns {
  readonly #lookup: TableLookup
  readonly #action: ActionContext
  readonly #origins = new Map<TableSource, Promise<Origins<MirrorFacts>>>()

  constructor(lookup: TableLookup, action: ActionContext) {
    this.#lookup = lookup
    this.#action = action
  }

  /** @throws BAD_CONTENT for a record that cannot be read */
  async of(table: TableSource): Promise<MirrorColumn[]> {
    const columns = await table.columns(this.#action)
    const origins = await this.#originsOf(table)
    return columns.map((column, at) => ({ ...column, ...origins[at]!.origin }))
  }

  #originsOf(table: TableSource): Promise<Origins<MirrorFacts>> {
    return this.#origins.getOrInsertComputed(table, async () => {
      const columns = await table.columns(this.#action)
      const known = table instanceof View ? await this.#ofView(table) : await this.#ofTable(table.snapshot)
      if (known === undefined) return columns.map(({ name }) => ({ name, origin: undefined }))
      const { isStoredAs } = await import('../../connectors/index.ts')
      return columns.map(({ name, type }) => {
        const origin = columnNamed(known, name)?.origin
        const fits = origin?.source === undefined || isStoredAs(type, origin.source)
        return { name, origin: fits ? origin : { ...origin, source: undefined } }
      })
    })
  }

  async #ofTable(snapshot: Snapshot | undefined): Promise<Origins<MirrorFacts> | undefined> {
    const record = snapshot && recordOf(snapshot)
    if (snapshot === undefined || record === undefined) return undefined
    const names = snapshot.fields.map(({ name }) => name)
    const key = record.primaryKey.every(name => names.includes(name)) ? record.primaryKey : []
    const sources = new Map(record.columns.map(source => [source.name, source]))
    const isAltered = await this.#isAltered(snapshot)
    return names.map(name => ({
      name,
      origin: {
        source: sources.get(name),
        keyPosition: key.includes(name) ? key.indexOf(name) : undefined,
        isAltered,
        defaultCollation: record.defaultCollation,
      },
    }))
  }

  async #isAltered(snapshot: Snapshot): Promise<boolean> {
    const { resolver, signal } = this.#lookup
    const { storedPosition } = await import('../../connectors/index.ts')
    const key = `${snapshot.metadata.id} ${snapshot.version}`
    const isAltered =
      alteredVersions.get(key) ?? (await storedPosition(resolver, snapshot, { signal })) === undefined
    alteredVersions.set(key, isAltered)
    return isAltered
  }

  /** As in PostgreSQL, a view has the types of the columns that it passes on, but no key. */
  async #ofView(view: View): Promise<Origins<MirrorFacts> | undefined> {
    const statement = await readStatement(view.sql, new Map(), new Binder(this.#lookup.database))
    const tables = new Map<string, Origins<MirrorFacts>>()
    for (const [name, table] of await view.scope.findAll(statement, this.#lookup, this.#action))
      tables.set(name, await this.#originsOf(table))
    const picked = statement.tree && pickedColumns(statement.tree, name => tables.get(name))
    if (!picked?.some(({ origin }) => origin?.source)) return undefined
    return picked.map(({ name, origin }) => ({
      name,
      origin: origin && { ...origin, keyPosition: undefined },
    }))
  }
}

function recordOf({ path, metadata }: Snapshot): SourceTypes | undefined {
  try {
    return sourceTypesOf(metadata)
  } catch (error) {
    throw badContent(path, `its property ${SOURCE_TYPES} is damaged: refresh the mirror`, error)
  }
}
