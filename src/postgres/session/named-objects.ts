import { POSTGRES } from '../config.ts'
import { failure } from '../errors.ts'
import type { Binding, Field } from '../request.ts'
import type { Statement } from '../statements/statement.ts'
import type { AnswerStream } from './answer-stream.ts'
import type { TransactionVersions } from './transaction-versions.ts'

export interface Prepared {
  statement: Statement
  /** As the client has declared them, and once it is described or has run, as they were inferred. */
  parameters: number[]
  /** Those of its query that the client has been told. Later runs must have the same. */
  fields?: Field[]
  sizeBytes: number
  /** That of its Parse, in which its literals are read. */
  timeZone: string
}

/** A statement with its values, from Bind or DECLARE. */
export interface Portal {
  prepared: Prepared
  binding: Binding
  /** It outlives its transaction. */
  isHeld: boolean
  /** That of its Bind, in which its values are read. */
  timeZone: string
  /** The session's when it was opened, which tells whether a rollback closes it. */
  serial: number
  /** Those that a declared cursor reads. */
  versions?: TransactionVersions | undefined
  /** Set once it has started. */
  rows?: AnswerStream
}

/** About what the objects of a bound value take. */
const VALUE_OVERHEAD_BYTES = 100

/** The prepared statements and portals of a connection. The one with the empty name is replaced without a Close. */
export class NamedObjects {
  readonly #statements = new Map<string, Prepared>()
  readonly #portals = new Map<string, Portal>()

  statement(name: string): Prepared {
    const prepared = this.#statements.get(name)
    if (prepared === undefined)
      throw failure('unknownStatement', `prepared statement "${name}" does not exist`)
    return prepared
  }

  portal(name: string): Portal {
    const portal = this.#portals.get(name)
    if (portal === undefined) throw failure('unknownCursor', `cursor "${name}" does not exist`)
    return portal
  }

  /** A portal from which FETCH can read. */
  cursor(name: string): Portal {
    const portal = this.portal(name)
    if (portal.prepared.statement.kind !== 'query') throw failure('unknownCursor', `"${name}" is no cursor`)
    return portal
  }

  addStatement(name: string, prepared: Prepared): void {
    if (name === '') this.closeStatements(name)
    if (this.#statements.has(name))
      throw failure('duplicateStatement', `prepared statement "${name}" already exists`)
    if (this.#statements.size >= POSTGRES.statementsMax && name !== '')
      throw tooMany(`${POSTGRES.statementsMax} prepared statements`)
    this.#checkSize(name.length + prepared.sizeBytes)
    this.#statements.set(name, prepared)
  }

  addPortal(name: string, portal: Portal): void {
    if (name === '') this.closePortal(name)
    if (this.#portals.has(name)) throw failure('duplicateCursor', `cursor "${name}" already exists`)
    if (this.#portals.size >= POSTGRES.portalsMax && name !== '')
      throw tooMany(`${POSTGRES.portalsMax} open cursors`)
    this.#checkSize(name.length + sizeOf(portal))
    this.#portals.set(name, portal)
  }

  /** @param name @default all */
  closeStatements(name?: string): void {
    if (name === undefined) this.#statements.clear()
    else this.#statements.delete(name)
  }

  closePortal(name: string): void {
    this.#portals.get(name)?.rows?.[Symbol.dispose]()
    this.#portals.delete(name)
  }

  closePortals(isClosed: (portal: Portal) => boolean = () => true): void {
    for (const [name, portal] of this.#portals) if (isClosed(portal)) this.closePortal(name)
  }

  /** Closes the portals that were opened in a transaction or after a savepoint, even held ones. */
  rollBack(firstSerial: number): void {
    this.closePortals(({ serial }) => serial >= firstSerial)
  }

  suspendPortals(): void {
    for (const { rows } of this.#portals.values()) rows?.suspend()
  }

  #checkSize(addedBytes: number): void {
    let bytes = addedBytes
    for (const [name, { sizeBytes }] of this.#statements) bytes += name.length + sizeBytes
    for (const [name, portal] of this.#portals) bytes += name.length + sizeOf(portal)
    if (bytes > POSTGRES.sessionBytes)
      throw tooMany(`${POSTGRES.sessionBytes / 2 ** 20} MiB of statements and parameters`)
  }
}

function sizeOf({ prepared, binding }: Portal): number {
  return binding.values.reduce(
    (sum, { bytes }) => sum + VALUE_OVERHEAD_BYTES + (bytes?.length ?? 0),
    prepared.sizeBytes,
  )
}

function tooMany(what: string): Error {
  return failure('limitExceeded', `a connection may have ${what}: close those that it no longer needs`)
}
