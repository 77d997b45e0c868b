import { invariant } from '../../base/errors.ts'
import { POSTGRES } from '../config.ts'
import { failure } from '../errors.ts'
import type { StateChange, Statement } from '../statements/statement.ts'
import { settingName, SETTINGS, settingValue } from './settings.ts'
import { TransactionVersions } from './transaction-versions.ts'

const ISOLATION = 'transaction_isolation'

type Values = Readonly<Record<string, string>>

interface Settings {
  current: Values
  /** What remains after a commit: the same without SET LOCAL. */
  lasting: Values
}

/** The transaction and the settings of a connection. Nothing is written, so a rollback only restores settings. */
export class SessionState {
  #status: 'idle' | 'open' | 'failed' = 'idle'
  readonly #atLogin: Values
  #settings: Settings
  /** The start of the transaction. Outside a block, each message has an implicit one, which BEGIN continues. */
  #start: { serial: number; values: Values }
  #savepoints: { name: string; serial: number; settings: Settings }[] = []
  #serial = 0
  #reported: Values = {}
  /** That of the transaction, which neither RESET ALL nor a savepoint restores. Undefined while the default applies. */
  #isolation: string | undefined
  #hasQueried = false
  #versions: TransactionVersions | undefined
  #startMs: number | undefined

  /** @throws PostgresError for an unsupported setting */
  constructor(given: Iterable<[name: string, value: string]>) {
    const values = Object.fromEntries(Object.entries(SETTINGS).map(([name, { initial }]) => [name, initial]))
    for (const [name, value] of given) values[settingName(name)] = settingValue(settingName(name), value)
    this.#atLogin = values
    this.#start = { serial: 0, values }
    this.#settings = { current: values, lasting: values }
  }

  get status(): 'idle' | 'open' | 'failed' {
    return this.#status
  }

  /** Grows with each transaction and savepoint. */
  get serial(): number {
    return this.#serial
  }

  /** The first serial that a rollback undoes. @param savepoint @default the whole transaction */
  serialOf(savepoint?: string): number {
    return (savepoint === undefined ? this.#start : this.#savepoints[this.#indexOf(savepoint)]!).serial
  }

  setting(name: string): string {
    const known = settingName(name)
    if (known === ISOLATION) return this.#isolation ?? this.setting('default_transaction_isolation')
    return this.#settings.current[known]!
  }

  /** Notes the time of a statement. @returns that of the transaction's first one */
  onStatement(nowMs: number): number {
    return (this.#startMs ??= nowMs)
  }

  /** @returns the versions that the query must read, unless it reads the latest */
  onQuery(): TransactionVersions | undefined {
    this.#hasQueried = true
    this.#isolation = this.setting(ISOLATION)
    if (this.#isolation === 'repeatable read') this.#versions ??= new TransactionVersions()
    return this.#versions
  }

  /** The settings whose new values the client has yet to learn. */
  takeReports(): [name: string, value: string][] {
    const { current } = this.#settings
    const changed = Object.entries(current).filter(
      ([name, value]) => SETTINGS[name]!.isReported && this.#reported[name] !== value,
    )
    this.#reported = current
    return changed
  }

  onError(): void {
    if (this.#status === 'idle') this.#end(false, false)
    else this.#status = 'failed'
  }

  /** A failed transaction allows only statements that end it. */
  checkAllowed({ kind }: Statement): void {
    if (this.#status === 'failed' && !['commit', 'rollback', 'rollback-to', 'empty'].includes(kind))
      throw failure(
        'failedTransaction',
        'current transaction is aborted, commands ignored until end of transaction block',
      )
  }

  /** @returns the tag of the command */
  apply(change: StateChange): string {
    this.checkAllowed(change)
    switch (change.kind) {
      case 'begin':
        this.#begin(change.isolation)
        return 'BEGIN'
      case 'commit':
      case 'rollback':
        return this.#end(change.kind === 'commit' && this.#status !== 'failed', change.isChained)
      case 'savepoint':
        this.#requireTransaction()
        if (this.#savepoints.length >= POSTGRES.savepointsMax)
          throw failure('limitExceeded', `a transaction may have ${POSTGRES.savepointsMax} savepoints`)
        this.#savepoints.push({ name: change.name, serial: ++this.#serial, settings: this.#settings })
        return 'SAVEPOINT'
      case 'release':
        this.#savepoints.length = this.#indexOf(change.name)
        return 'RELEASE'
      case 'rollback-to':
        this.#savepoints.length = this.#indexOf(change.name) + 1
        this.#settings = this.#savepoints.at(-1)!.settings
        this.#status = 'open'
        return 'ROLLBACK'
      case 'set':
        this.#set(settingName(change.name), change.value, change.isLocal)
        return change.tag
      case 'reset-all':
        this.#settings = { current: this.#atLogin, lasting: this.#atLogin }
        return 'RESET'
    }
  }

  /** Outside a transaction, SET LOCAL lasts until the end of its message. */
  endMessage(): void {
    if (this.#status === 'idle') this.#end(true, false)
  }

  assertInvariants(): void {
    invariant(
      this.#status !== 'idle' || this.#savepoints.length === 0,
      'only a transaction block has savepoints',
    )
    invariant(this.#savepoints.length <= POSTGRES.savepointsMax, 'savepoints are bounded')
    invariant(
      this.#versions === undefined || this.#isolation === 'repeatable read',
      'only REPEATABLE READ fixes versions',
    )
  }

  #begin(isolation = this.setting(ISOLATION)): void {
    this.#set(ISOLATION, isolation, true)
    this.#status = 'open'
  }

  #end(isCommitted: boolean, isChained: boolean): string {
    if (isChained) this.#requireTransaction()
    const isolation = this.#isolation
    const lasting = isCommitted ? this.#settings.lasting : this.#start.values
    this.#start = { serial: ++this.#serial, values: lasting }
    this.#settings = { current: lasting, lasting }
    this.#savepoints = []
    this.#status = 'idle'
    this.#isolation = undefined
    this.#hasQueried = false
    this.#versions = undefined
    this.#startMs = undefined
    if (isChained) this.#begin(isolation)
    return isCommitted ? 'COMMIT' : 'ROLLBACK'
  }

  #set(name: string, given: string | undefined, isLocal: boolean): void {
    const value = given === undefined ? this.#atLogin[name]! : settingValue(name, given)
    if (name === ISOLATION) return this.#setIsolation(value)
    const changed = { [name]: value }
    const { current, lasting } = this.#settings
    this.#settings = {
      current: { ...current, ...changed },
      lasting: isLocal ? lasting : { ...lasting, ...changed },
    }
  }

  #setIsolation(level: string): void {
    if (this.#hasQueried && level !== this.#isolation)
      throw failure('activeTransaction', 'SET TRANSACTION ISOLATION LEVEL must be called before any query')
    this.#isolation = level
  }

  #indexOf(savepoint: string): number {
    this.#requireTransaction()
    const index = this.#savepoints.findLastIndex(({ name }) => name === savepoint)
    if (index < 0) throw failure('unknownSavepoint', `savepoint "${savepoint}" does not exist`)
    return index
  }

  #requireTransaction(): void {
    if (this.#status === 'idle')
      throw failure('noTransaction', 'this statement can only be used in transaction blocks')
  }
}
