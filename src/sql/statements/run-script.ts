import { hasCode, ShoalError } from '../../base/errors.ts'
import { switchStatement } from '../../rdd/plan/write-origin.ts'
import { withReruns } from '../delta/commit/conflicts.ts'
import { asVacuumConflict } from '../delta/commit/vacuum-conflicts.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import type { TableWrite } from '../delta/write/table-write.ts'
import { Database } from '../duckdb/database.ts'
import type { SqlValue } from '../duckdb/parameters.ts'
import { DuckError, sqlInvalid } from '../duckdb/sql-errors.ts'
import { literal } from '../duckdb/sql-text.ts'
import { withoutUrlSecrets } from '../sources/catalog/named-tables.ts'
import { checkOptions, parametersOf, type QueryOptions } from '../query/sql-options.ts'
import { Binder } from '../parser/binding/binder.ts'
import {
  errorPosition,
  located,
  relocated,
  withPosition,
  type EditedText,
} from '../parser/text/source-text.ts'
import { readStatement, type Statement } from '../parser/statement.ts'
import { Cursor } from './cursor.ts'
import { maintainTable, type FinishedWrite } from './maintenance/auto-maintenance.ts'
import { parseStatement } from './parse-statement.ts'
import { replaceWhere } from './row-changes/replace-where.ts'
import type { ImplicitTxn } from '../delta/write/implicit-txn.ts'
import { Script } from './script.ts'
import type { Binding } from '../query/pins.ts'
import type { Outcome, ParsedStatement, ScriptQuery, Session, StatementReport } from './session.ts'

/** The statements whose effect may double if they run twice. */
const CUMULATIVE: readonly ParsedStatement['command'][] = ['INSERT', 'UPDATE', 'MERGE']

/** The context of a query within a script. */
export interface QueryOrigin extends Binding {
  /** The text of the statement that it is part of. @default the query's own */
  statement?: string
}

/** The context that runs the queries of statements. */
export interface QueryHost<Query extends ScriptQuery = ScriptQuery> extends Omit<
  Session,
  'parse' | 'withQuery' | 'meshOnly'
> {
  /** Set for a script of the user's. */
  implicit?: ImplicitTxn
  query(sql: string, values: Record<string, SqlValue>, origin: QueryOrigin): Query
}

interface ScriptListener<Query> {
  onStart(statements: readonly ParsedStatement[]): unknown
  /** The next statement waits for it. @param rows Bound, but not run. */
  onResult(report: StatementReport, rows: Query | undefined, isLast: boolean): Promise<void>
}

/** Runs statements one after the other, up to the first that fails. All are parsed before the first one runs. */
export async function runScript<Query extends ScriptQuery>(
  text: string,
  options: QueryOptions,
  host: QueryHost<Query> & ScriptListener<Query>,
): Promise<void> {
  checkOptions(options)
  const script = new Script(text, parametersOf(options))
  await new ScriptRun(script, options, host).run(host)
}

/** Implements the option `replaceWhere` of a save. @throws SQL_INVALID */
export function rowReplacer(
  condition: string,
  host: QueryHost,
  options: QueryOptions = {},
): NonNullable<TableWrite['replaceWhere']> {
  checkOptions(options)
  const script = new Script(condition, parametersOf(options))
  const { session } = new ScriptRun(script, options, host)
  return (transaction, tables) => replaceWhere(session, script, transaction, tables)
}

/** Gives a save the automatic maintenance that follows a statement. */
export async function maintainAfterSave(host: QueryHost, write: FinishedWrite): Promise<void> {
  const script = new Script(`OPTIMIZE ${literal(write.path)}`, new Map())
  await maintainTable(new ScriptRun(script, {}, host).session, write)
}

class ScriptRun<Query extends ScriptQuery> {
  readonly #script: Script
  readonly #options: QueryOptions
  readonly #host: QueryHost<Query>
  readonly session: Session
  /** If true, errors identify their statement. */
  readonly #hasSeveral: boolean
  /** The text of the statement that runs. */
  #statement: string

  constructor(script: Script, options: QueryOptions, host: QueryHost<Query>) {
    this.#script = script
    this.#options = options
    this.#host = host
    this.#statement = script.text
    this.#hasSeveral = script.statements.length > 1
    this.session = {
      ...host,
      meshOnly: options.meshOnly ?? false,
      parse: text => this.#inText(text, () => this.#parse(text.sql)),
      withQuery: (text, use, binding) => this.#withQuery(text, use, binding),
    }
  }

  async run(listener: ScriptListener<Query>): Promise<void> {
    const statements: ParsedStatement[] = []
    for (const [index, tokens] of this.#script.statements.entries())
      await this.#inStatement(index, async () =>
        statements.push(parseStatement(new Cursor(this.#script, tokens))),
      )
    for (const { writes } of statements) if (writes !== undefined) await this.session.txn?.announce?.(writes)
    if (this.session.txn !== undefined) this.#checkRepeatable(statements)
    if (this.#hasSeveral) await this.#checkQueries(statements)
    await listener.onStart(statements)
    for (const [index, statement] of statements.entries())
      await this.#inStatement(index, async () => {
        this.#host.signal?.throwIfAborted()
        const isQuery = statement.command === 'SELECT' || statement.command === 'EXPLAIN'
        switchStatement(isQuery ? undefined : this.#statement)
        const { rows, values, ...report } = await this.#runStatement(statement)
        if (statement.writes !== undefined && report.version !== undefined && !report.skipped)
          await maintainTable(this.session, { path: statement.writes, version: report.version })
        // It has succeeded, whatever the listener throws.
        switchStatement(undefined)
        const bound =
          rows && (await this.#withQuery(rows, each => each.columns().then(() => each), { values }))
        await listener.onResult(
          { command: statement.command, ...report },
          bound,
          index === statements.length - 1,
        )
      })
  }

  #runStatement(statement: ParsedStatement): Promise<Outcome> {
    const run = (txn = this.session.txn): Promise<Outcome> =>
      withReruns(() => this.#attempt(statement, txn), this.session)
    return this.#host.implicit?.run(CUMULATIVE.includes(statement.command), run) ?? run()
  }

  async #attempt(statement: ParsedStatement, txn: Session['txn']): Promise<Outcome> {
    let base: Snapshot | undefined
    try {
      return await statement.run({ ...this.session, txn, onTarget: table => (base = table) })
    } catch (error) {
      throw await asVacuumConflict(error, base, this.session)
    }
  }

  /** With a `txn`, a script must have its effect once, however often it runs. @throws SQL_REFUSED */
  #checkRepeatable(statements: readonly ParsedStatement[]): void {
    for (const [index, { command, writes, unrepeatable }] of statements.entries()) {
      const { start } = this.#script.statements[index]![0]!
      if (unrepeatable !== undefined || ['DROP TABLE', 'RESTORE', 'COPY'].includes(command)) {
        const reason = `txnVersion cannot keep ${unrepeatable ?? command} from running twice`
        throw this.#script.refused(start, `${reason}: run it in a call without txnAppId`)
      }
      if (writes !== undefined && statements.findIndex(other => other.writes === writes) < index)
        throw this.#script.refused(start, `${writes} takes only one write for each txnVersion: combine them`)
    }
  }

  /** Checks only the syntax, because the tables may not exist yet. */
  async #checkQueries(statements: readonly ParsedStatement[]): Promise<void> {
    await using database = await Database.open({ signal: this.#host.signal })
    const binder = new Binder(database)
    await database.set('TimeZone', this.#options.timeZone ?? 'UTC').catch((error: unknown) => {
      throw error instanceof DuckError ? sqlInvalid(error.reason) : error
    })
    for (const [index, statement] of statements.entries()) {
      const query = statement.syntax ?? statement.query
      if (query === undefined) continue
      await this.#inStatement(index, () =>
        this.#inText(query, () => readStatement(query.sql, this.#script.valuesIn(query.sql), binder)),
      )
    }
  }

  async #parse(sql: string): Promise<Statement['tree']> {
    await using database = await Database.open({ signal: this.#host.signal })
    return (await readStatement(sql, this.#script.valuesIn(sql), new Binder(database))).tree
  }

  #withQuery<T>(text: EditedText, use: (query: Query) => Promise<T>, binding?: Binding): Promise<T> {
    const values = binding?.values ?? Object.fromEntries(this.#script.valuesIn(text.sql))
    const origin = { statement: this.#statement, ...binding }
    return this.#inText(text, () => use(this.#host.query(text.sql, values, origin)))
  }

  async #inText<T>({ origin }: EditedText, run: () => Promise<T>): Promise<T> {
    try {
      return await run()
    } catch (error) {
      throw relocated(error, this.#script.text, origin)
    }
  }

  async #inStatement(index: number, run: () => Promise<unknown>): Promise<void> {
    const { text, statements } = this.#script
    const tokens = statements[index]!
    this.#statement = text.slice(tokens[0]!.start, tokens.at(-1)!.end)
    try {
      await run()
    } catch (caught) {
      // Even after an abort, the caller has to learn that a write may have taken effect.
      if (!hasCode(caught, 'UNKNOWN_OUTCOME')) this.#host.signal?.throwIfAborted()
      const error = withoutUrlSecrets(caught, text)
      if (!(error instanceof ShoalError)) throw error
      const position = errorPosition(error) ?? tokens[0]!.start
      throw this.#hasSeveral ? located(error, text, position) : withPosition(error, position)
    }
  }
}
