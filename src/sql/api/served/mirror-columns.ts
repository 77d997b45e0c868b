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
import { Binder } from '../../parser/binding/binder.ts'
import { readStatement } from '../../parser/statement.ts'
import type { ActionContext } from '../../planner/steps/step-runner.ts'
import { View } from '../../sources/catalog/views.ts'
import type { TableLookup } from '../../sources/files-source.ts'
import type { TableSource } from '../../sources/table-source.ts'
import { columnNamed, pickedColumns, type ColumnFacts } from './picked-columns.ts'

/** The facts about one column of a mirror, which is a table that copies one of PostgreSQL. */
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

/** Adds their `MirrorFacts` to the columns of the tables and views that one query reads. */
export class MirrorColumns {
  readonly #lookup: TableLookup
  readonly #action: ActionContext
  readonly #factsByTable = new Map<TableSource, Promise<ColumnFacts<MirrorFacts>>>()

  constructor(lookup: TableLookup, action: ActionContext) {
    this.#lookup = lookup
    this.#action = action
  }

  /** @throws BAD_CONTENT if a mirror's `SOURCE_TYPES` cannot be read */
  async of(table: TableSource): Promise<MirrorColumn[]> {
    const columns = await table.columns(this.#action)
    const found = await this.#factsOf(table)
    return columns.map((column, at) => ({ ...column, ...found[at]!.facts }))
  }

  /** One entry for each of the table's columns, in their order. */
  #factsOf(table: TableSource): Promise<ColumnFacts<MirrorFacts>> {
    return this.#factsByTable.getOrInsertComputed(table, async () => {
      const columns = await table.columns(this.#action)
      const found =
        table instanceof View ? await this.#viewFacts(table) : await this.#mirrorFacts(table.snapshot)
      if (found === undefined) return columns.map(({ name }) => ({ name, facts: undefined }))
      const { isStoredAs } = await import('../../connectors/index.ts')
      return columns.map(({ name, type }) => {
        const facts = columnNamed(found, name)?.facts
        const keepsSource = facts?.source === undefined || isStoredAs(type, facts.source)
        return { name, facts: keepsSource ? facts : { ...facts, source: undefined } }
      })
    })
  }

  /** Undefined for a table that is no mirror, or has not kept the types of its source. */
  async #mirrorFacts(snapshot: Snapshot | undefined): Promise<ColumnFacts<MirrorFacts> | undefined> {
    const sourceTypes = snapshot && readSourceTypes(snapshot)
    if (snapshot === undefined || sourceTypes === undefined) return undefined
    const names = snapshot.fields.map(({ name }) => name)
    const key = sourceTypes.primaryKey.every(name => names.includes(name)) ? sourceTypes.primaryKey : []
    const sourceColumns = new Map(sourceTypes.columns.map(source => [source.name, source]))
    const isAltered = await this.#isAltered(snapshot)
    return names.map(name => ({
      name,
      facts: {
        source: sourceColumns.get(name),
        keyPosition: key.includes(name) ? key.indexOf(name) : undefined,
        isAltered,
        defaultCollation: sourceTypes.defaultCollation,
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

  /** As in PostgreSQL, a view has the types of the columns that it passes on, but no key. Undefined if none of them has such a type. */
  async #viewFacts(view: View): Promise<ColumnFacts<MirrorFacts> | undefined> {
    const statement = await readStatement(view.sql, new Map(), new Binder(this.#lookup.database))
    const tables = new Map<string, ColumnFacts<MirrorFacts>>()
    for (const [name, table] of await view.scope.findAll(statement, this.#lookup, this.#action))
      tables.set(name, await this.#factsOf(table))
    const picked = statement.tree && pickedColumns(statement.tree, name => tables.get(name))
    if (!picked?.some(({ facts }) => facts?.source)) return undefined
    return picked.map(({ name, facts }) => ({
      name,
      facts: facts && { ...facts, keyPosition: undefined },
    }))
  }
}

function readSourceTypes({ path, metadata }: Snapshot): SourceTypes | undefined {
  try {
    return sourceTypesOf(metadata)
  } catch (error) {
    throw badContent(path, `its property ${SOURCE_TYPES} is damaged: refresh the mirror`, error)
  }
}
