import { ShoalError } from '../../base/errors.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import { isExternal, readablePath, readPath, targetPath } from '../sources/catalog/catalog.ts'
import { checkInMesh } from '../sources/catalog/named-tables.ts'
import { located, withPosition } from '../parser/text/source-text.ts'
import { isSign } from '../parser/text/tokens.ts'
import type { Cursor } from './cursor.ts'
import type { Script } from './script.ts'
import type { Outcome, Session } from './session.ts'

/** The table or view that a statement creates, changes, drops or describes. */
export class Target {
  /** A name, or a path. */
  readonly name: string
  readonly path: string
  readonly position: number
  readonly #script: Script

  /** @param access A table that is only read may be outside the mesh. @throws SQL_INVALID, SQL_REFUSED */
  constructor(cursor: Cursor, access: 'read' | 'write' = 'write') {
    this.#script = cursor.script
    this.position = cursor.position
    // Queries would read it as a number.
    if (cursor.next?.kind === 'word' && /^\d/.test(cursor.next.value))
      throw this.invalid('a name that begins with a digit needs double quotes')
    this.name = cursor.name('the name of a table')
    if (isSign(cursor.next, '.')) throw cursor.refused('there are no schemas: a table has a plain name')
    try {
      this.path = access === 'read' ? readPath(this.name) : targetPath(this.name)
    } catch (error) {
      throw error instanceof ShoalError ? located(error, cursor.script.text, this.position) : error
    }
  }

  get isPath(): boolean {
    return this.name.startsWith('/') || isExternal(this.name)
  }

  /** The target's fields in a `StatementReport`. */
  get fields(): { name?: string; path: string } {
    return this.isPath ? { path: this.path } : { name: this.name, path: this.path }
  }

  /** The outcome of a write whose `txn` this version of the table has. */
  skipped(version: number): Outcome {
    const message = `skipped the write to ${this.name}, which has this txnVersion or a higher one (version ${version})`
    return { ...this.fields, version, rowCount: 0, skipped: true, message }
  }

  invalid(reason: string): ShoalError {
    return this.#script.invalid(this.position, reason)
  }

  exists(kind: 'table' | 'view', path: string): ShoalError {
    const advice = `use CREATE OR REPLACE ${kind.toUpperCase()}, or IF NOT EXISTS`
    const error = new ShoalError(
      'ALREADY_EXISTS',
      { path },
      `the ${kind} ${this.name} exists already: ${advice}`,
    )
    return withPosition(error, this.position)
  }

  /** Queries would read the registered table, while the statement would change the stored one. */
  checkNotRegistered(session: Session): void {
    if (session.isRegistered(this.name))
      throw this.#script.refused(
        this.position,
        `${this.name} is a registered name, which statements cannot change; unregisterTable() removes it`,
      )
  }

  /** The latest version of a table that has to exist. */
  async snapshot(session: Session): Promise<Snapshot> {
    const { files, signal } = session
    const { name, path } = this
    this.checkNotRegistered(session)
    if (session.meshOnly) checkInMesh(path)
    const snapshot = await loadSnapshot(files, await readablePath(files, name, { signal }), { signal })
    if (snapshot !== undefined) session.onTarget?.(snapshot)
    if (snapshot !== undefined) return snapshot
    session.onMissingTarget?.()
    if (!this.isPath) throw this.invalid(`there is no table ${name}`)
    throw withPosition(
      new ShoalError('NOT_FOUND', { path }, `there is no Delta table at ${path}`),
      this.position,
    )
  }
}
