import { badContent } from '../../../base/content/bad-content.ts'
import type { ColumnMapping } from '../../../rdd/plan/fragment.ts'
import type { Action, Add, Metadata, Protocol, Remove, Txn } from './actions.ts'
import { mappedFields } from './column-mapping.ts'
import { logicalFileKey, vectorPath } from './deletion-vectors.ts'
import { checkFile, checkMetadata, checkProtocol } from './features.ts'
import type { Field } from './schema.ts'

/**
 * An immutable version of a Delta table. `LogReplay` guarantees that it has a protocol and metadata, that these and all
 * live files pass the checks of features.ts, and that no logical file is both live and a tombstone.
 */
export interface Snapshot {
  path: string
  version: number
  /** The newest checkpoint that was seen. There may be a newer one. */
  checkpointVersion: number | undefined
  protocol: Protocol
  metadata: Metadata
  fields: Field[]
  mapping?: ColumnMapping | undefined
  /** Keyed by decoded path, relative to the table. A table of changes, which repeats files, appends NUL and a number. */
  files: ReadonlyMap<string, Add>
  /** Keyed by `logicalFileKey`: a path has one for each deletion vector that it had, even while it is live. */
  tombstones: ReadonlyMap<string, Remove>
  /** Keyed by application id. */
  transactions: ReadonlyMap<string, Txn>
}

/** Replays a log into a snapshot. Unchanged files and schemas keep their objects, which caches use as keys. */
export class LogReplay {
  readonly #path: string
  readonly #base: Snapshot | undefined
  readonly #files: Map<string, Add>
  /** Those of the base until one changes, so that an append does not copy the table's history. */
  #tombstones: ReadonlyMap<string, Remove>
  #copiedTombstones: Map<string, Remove> | undefined
  readonly #transactions: Map<string, Txn>
  readonly #added: string[] = []
  #protocol: Protocol | undefined
  #metadata: Metadata | undefined

  constructor(path: string, base?: Snapshot) {
    this.#path = path
    this.#base = base
    this.#files = new Map(base?.files)
    this.#tombstones = base?.tombstones ?? new Map()
    this.#transactions = new Map(base?.transactions)
    this.#protocol = base?.protocol
    this.#metadata = base?.metadata
  }

  /** @param actions Those of one commit, or of all parts of a checkpoint, in any order. */
  apply(actions: readonly Action[]): void {
    for (const { protocol, metaData, txn, remove } of actions) {
      this.#protocol = protocol ?? this.#protocol
      this.#metadata = metaData ?? this.#metadata
      if (txn !== undefined) this.#transactions.set(txn.appId, txn)
      if (remove === undefined) continue
      const path = decodedPath(this.#path, remove)
      const live = this.#files.get(path)
      const key = logicalFileKey(path, remove)
      if (live !== undefined && logicalFileKey(path, live) === key) this.#files.delete(path)
      this.#writableTombstones().set(key, remove)
    }
    for (const { add } of actions) {
      if (add === undefined) continue
      const path = decodedPath(this.#path, add)
      this.#files.set(path, add)
      const key = logicalFileKey(path, add)
      if (this.#tombstones.has(key)) this.#writableTombstones().delete(key)
      this.#added.push(path)
    }
  }

  #writableTombstones(): Map<string, Remove> {
    this.#copiedTombstones ??= new Map(this.#tombstones)
    this.#tombstones = this.#copiedTombstones
    return this.#copiedTombstones
  }

  /** @throws BAD_CONTENT for an incomplete log, and for features that Shoal lacks */
  finish(version: number, checkpointVersion: number | undefined): Snapshot {
    const [path, base, protocol, metadata] = [this.#path, this.#base, this.#protocol, this.#metadata]
    if (protocol === undefined) throw badContent(path, 'its Delta log has no protocol action')
    checkProtocol(path, protocol)
    if (metadata === undefined) throw badContent(path, 'its Delta log has no metaData action')
    const { fields, mapping } = metadata === base?.metadata ? base : mappedFields(path, metadata)
    checkMetadata(path, metadata, fields)
    for (const file of this.#added.splice(0)) {
      const add = this.#files.get(file)
      if (add !== undefined) checkFile(path, file, add)
    }
    return {
      path,
      version,
      checkpointVersion,
      protocol,
      metadata,
      fields,
      mapping,
      files: this.#files,
      tombstones: this.#tombstones,
      transactions: this.#transactions,
    }
  }
}

/** The path of an action's file, relative to the table. @throws BAD_CONTENT */
export function decodedPath(table: string, { path }: { path: string }): string {
  try {
    return decodeURIComponent(path).replace(/^(?:\.\/)+/, '')
  } catch (error) {
    throw badContent(table, `its Delta log has the path ${path}, which is not a valid URI`, error)
  }
}

/** The data file of an action and the file of its deletion vector, relative to the table. @throws BAD_CONTENT */
export function pathsOf(table: string, action: Add | Remove): string[] {
  return [decodedPath(table, action), vectorPath(action)].filter(path => path !== undefined)
}
