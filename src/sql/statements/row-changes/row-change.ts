import { groupedCount } from '../../../base/units.ts'
import { beginStep, noteChangedRows } from '../../../rdd/plan/write-origin.ts'
import { fieldNamed, type Field } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { mergedSchema, schemaOf, type TableSchema } from '../../delta/write/table-layout.ts'
import { isRepeated } from '../../delta/write/table-write.ts'
import { Transaction } from '../../delta/write/transaction.ts'
import { checkTyped, hasUntypedColumns, mayBeNull, withWidening } from '../../delta/write/wider-types.ts'
import { checkWritable } from '../../delta/write/writer-features.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import { defaultAlias } from '../../parser/table-names.ts'
import { isSign, isWord } from '../../parser/text/tokens.ts'
import type { TableColumn } from '../../sources/table-source.ts'
import { widenTable } from '../alter/change-types.ts'
import type { Cursor } from '../cursor.ts'
import { generated, indexOfWord, type Tokens } from '../script.ts'
import { type Outcome, type ParsedStatement, type ScriptQuery, type Session } from '../session.ts'
import { withTargetTypes } from '../target-types.ts'
import { Target } from '../target.ts'
import { textOf } from './assignments.ts'
import {
  assignmentsOf,
  checkQuery,
  expressionsOf,
  namesIn,
  SOURCE,
  type RowChange,
} from './change-queries.ts'
import { insertedColumns } from './inserted-columns.ts'
import { ChangeRun, type StagedChange } from './change-run.ts'
import { parseMerge, parseRows, parseSource, parseUpdate, type ColumnNames } from './parse-clauses.ts'
import { onlyCompared, sourceTargets, type Parser } from './clause-lineage.ts'
import { mentions, storeVolatileTables } from './with-clause.ts'
import type { MergeColumns } from './all-columns.ts'
import type { FileValue } from '../../duckdb/values/file-values.ts'

export const ROW_CHANGES = ['UPDATE', 'DELETE', 'MERGE', 'TRUNCATE'] as const

/** A change whose expressions fit the table and the source. */
interface Bound {
  change: RowChange
  /** The table's columns after the change. */
  schema: TableSchema
  warnings: Iterable<string>
}

/** UPDATE, DELETE, MERGE or TRUNCATE. */
export class RowChangeStatement implements ParsedStatement {
  readonly command: (typeof ROW_CHANGES)[number]
  readonly syntax: NonNullable<ParsedStatement['syntax']>
  readonly writes: string
  readonly #target: Target
  readonly #alias: string
  readonly #withClause: Tokens
  /** The WITH clause as the current attempt runs it. */
  #prefix: string
  /** False if the WITH clause is only for the source. */
  readonly #usesPrefix: boolean
  readonly #evolvesSchema: boolean
  readonly #source: Tokens
  /** What follows the table, and the source of a MERGE. */
  readonly #clauses: Cursor

  /** @param prefix The WITH clause before it, if any. @throws SQL_INVALID, SQL_REFUSED */
  constructor(command: RowChangeStatement['command'], cursor: Cursor, prefix: Tokens) {
    this.command = command
    cursor.skip()
    this.#evolvesSchema = command === 'MERGE' && cursor.accept('with', 'schema', 'evolution')
    if (command === 'TRUNCATE') cursor.accept('table')
    else if (command !== 'UPDATE') cursor.expect(command === 'MERGE' ? 'into' : 'from')
    this.#target = new Target(cursor)
    this.writes = this.#target.path
    if (command === 'TRUNCATE') cursor.end()
    const hasAlias =
      cursor.accept('as') || (cursor.next && !isWord(cursor.next, 'set', 'using', 'where', 'returning'))
    this.#alias = identifier(hasAlias ? cursor.name('an alias') : defaultAlias(this.#target.name))
    this.#source = command === 'MERGE' ? parseSource(cursor) : []
    this.#clauses = cursor
    refuseUnsupported(cursor)
    this.#withClause = prefix
    this.#prefix = prefix.length === 0 ? '' : textOf(cursor, prefix)
    this.#usesPrefix = mentions(cursor.rest, prefix)
    const source = command === 'MERGE' ? ` UNION ALL FROM ${textOf(cursor, this.#source)}` : ''
    this.syntax = generated(
      checkQuery({ ...this.#parse(undefined), prefix: this.#prefix }) + source,
      cursor.start,
    )
  }

  run(session: Session): Promise<Outcome> {
    return withWidening(
      widenedVersions => this.#attempt(session, widenedVersions),
      widening => widenTable(session, widening),
    )
  }

  #mergesSchema({ mergeSchema = false }: Session): boolean {
    return this.command === 'MERGE' && (this.#evolvesSchema || mergeSchema)
  }

  async #attempt(session: Session, widenedVersions: readonly number[]): Promise<Outcome> {
    const target = this.#target
    const { txn } = session
    const snapshot = await target.snapshot(session)
    if (await isRepeated(session, target.path, snapshot, txn)) return target.skipped(snapshot.version)
    const context = { ...session, widenedVersions }
    using transaction = new Transaction(context, snapshot.path, snapshot, this.#mergesSchema(session))
    const run = new ChangeRun(session, transaction, this.#clauses.start)
    using _step = beginStep('read source')
    if (this.#usesPrefix) {
      const readers = [...this.#source, ...this.#clauses.rest]
      const attempt = { session, transaction, pins: run.pins }
      this.#prefix = await storeVolatileTables(attempt, this.#clauses, this.#withClause, readers)
    }
    const { change, schema, warnings } =
      this.command === 'MERGE'
        ? await this.#bindMerge(session, run, transaction, snapshot)
        : await this.#bind(session, run, snapshot, [])
    const { fields } = schema
    checkWritable(
      snapshot,
      change.clauses.some(({ side }) => side !== 'source'),
    )
    const { removes, counts } = await run.stage(change, { ...snapshot, fields })
    // Any row may affect a subquery or source that reads the table, or a clause for the rows without a match.
    const readsAll =
      transaction.reads.length > 0 ||
      (change.join !== undefined && change.clauses.some(({ side }) => side === 'target'))
    const rowCount = counts.updated + counts.deleted + counts.inserted
    const version =
      rowCount === 0 && txn === undefined
        ? snapshot.version
        : (await transaction.commit({
            operation: this.command,
            metrics: metricsOf(this.command, counts),
            ...(rowCount > 0 && { schema }),
            txn,
            stamp: session.stamp,
            removes,
            dependsOn: changed => readsAll || run.selectsAny(change, { ...changed, fields }),
          }))!
    await noteChangedRows(target.path, counts)
    for (const warning of warnings) session.warn(warning)
    const message = `${summaryOf(this.command, counts)} ${target.name} (version ${version})`
    return { ...target.fields, version, rowCount, rowCounts: counts, message }
  }

  #parse(columns: ColumnNames): RowChange {
    const cursor = this.#clauses.over(this.#clauses.rest)
    const alias = this.#alias
    const named = { alias, prefix: this.#usesPrefix ? this.#prefix : '' }
    if (this.command === 'MERGE') return { ...named, ...parseMerge(cursor, alias, this.#source, columns) }
    return {
      ...named,
      ...(this.command === 'UPDATE' ? parseUpdate(cursor, alias) : parseRows(cursor, 'using', 'delete')),
    }
  }

  /** The source is computed once, so all queries see the same rows. */
  #bindMerge(session: Session, run: ChangeRun, transaction: Transaction, snapshot: Snapshot): Promise<Bound> {
    const { pins } = run
    const mergesSchema = this.#mergesSchema(session)
    const text = generated(
      `${this.#prefix} FROM ${textOf(this.#clauses, this.#source)}`,
      this.#source[0]!.start,
    )
    const pin = async (query: ScriptQuery): Promise<readonly TableColumn[]> => {
      const { source, reads } = await query.prepare()
      pins.tables.set(SOURCE, async () => source)
      transaction.addReads(reads)
      return await query.givenColumns()
    }
    const written = this.#parse(undefined)
    // A name with an alias, and no step that could compute with a column.
    const isOneTable =
      this.#prefix === '' && this.#source.every(token => !isSign(token, '(') && !isWord(token, 'join'))
    const target = {
      path: this.#target.path,
      fields: snapshot.fields,
      match: isOneTable ? insertedColumns(written, this.#clauses.rest, snapshot.fields) : [],
      mergesSchema,
      conditions: expressionsOf(written).conditions,
      readAsText: async () =>
        isOneTable ? await onlyCompared(written, snapshot.fields, this.#parserOf(session)) : [],
    }
    return withTargetTypes(session, text, target, async (typed, isGuessed) => {
      const pinWithText = async (query: ScriptQuery): Promise<readonly TableColumn[]> => {
        if (hasUntypedColumns(snapshot)) {
          const stored = await this.#storedAsIs(session, snapshot, await query.givenColumns())
          checkTyped(
            snapshot,
            stored.filter(({ type }) => !mayBeNull(type)),
          )
        }
        const texts = await this.#textsOf(query, session, transaction, snapshot)
        return await (texts.length === 0
          ? pin(query)
          : session.withQuery(typed, pin, { pins, texts, mergesSchema }))
      }
      const source = await session.withQuery(typed, pinWithText, { pins, mergesSchema })
      return await this.#bind(session, run, snapshot, source, isGuessed && (await run.isSourceEmpty()))
    })
  }

  /** The source's columns that the clauses store without computing with them, under the names of their targets. */
  async #storedAsIs(
    session: Session,
    snapshot: Snapshot,
    source: readonly TableColumn[],
  ): Promise<TableColumn[]> {
    const targets = await this.#targetsOf(session, snapshot, source)
    return targets.flatMap((field, at) =>
      field === undefined ? [] : [{ name: field.name, type: source[at]!.type }],
    )
  }

  /** The values of the source's CSV and JSON files to read as text. */
  async #textsOf(
    query: ScriptQuery,
    session: Session,
    transaction: Transaction,
    snapshot: Snapshot,
  ): Promise<FileValue[]> {
    const origins = await query.origins()
    if (origins.values.flat().length === 0) return []
    const source = await query.givenColumns()
    return await transaction.chooseTexts(origins, await this.#targetsOf(session, snapshot, source))
  }

  #targetsOf(
    session: Session,
    snapshot: Snapshot,
    source: readonly TableColumn[],
  ): Promise<(Field | undefined)[]> {
    const change = this.#parse(this.#columnsOf(session, snapshot, source))
    return sourceTargets(change, source, snapshot.fields, this.#parserOf(session))
  }

  #parserOf(session: Session): Parser {
    return sql => session.parse(generated(sql, this.#clauses.start))
  }

  #columnsOf(session: Session, { fields }: Snapshot, source: readonly TableColumn[]): MergeColumns {
    const { conditions, values } = expressionsOf(this.#parse(undefined))
    return {
      table: this.#target.name,
      target: fields.map(({ name }) => name),
      source,
      used: namesIn([...conditions, ...values]),
      mergesSchema: this.#mergesSchema(session),
      warnings: new Set(),
    }
  }

  /** @param isEmpty The source has no rows, and may lack fields that the clauses name. */
  async #bind(
    session: Session,
    run: ChangeRun,
    snapshot: Snapshot,
    source: readonly TableColumn[],
    isEmpty = false,
  ): Promise<Bound> {
    const columns = this.#columnsOf(session, snapshot, source)
    const { table, target, mergesSchema, warnings } = columns
    refuseWholeRow(this.#clauses, this.#alias, [...target, ...source.map(({ name }) => name)])
    const change = isEmpty ? withoutMatches(this.#parse(undefined)) : this.#parse(columns)
    const assigned = change.clauses.flatMap(assignmentsOf)
    const names = new Set(assigned.map(({ column }) => folded(column)))
    const added = source.filter(({ name }) => mergesSchema && names.has(folded(name)))
    const schema = mergedSchema(schemaOf(snapshot), added)
    const unknown = assigned.find(({ column }) => !fieldNamed(schema.fields, column))
    if (unknown !== undefined) throw this.#target.invalid(`${table} has no column "${unknown.column}"`)
    await run.check(change, { ...snapshot, fields: schema.fields }, source)
    return { change, schema, warnings }
  }
}

/** What remains of a MERGE whose source has no rows. */
function withoutMatches(change: RowChange): RowChange {
  const clauses = change.clauses.filter(({ side }) => side === 'target')
  return { ...change, join: { ...change.join!, on: 'false' }, clauses }
}

/** @throws SQL_REFUSED */
export function refuseUnsupported({ script, rest: tokens }: Cursor): void {
  const returning = tokens[indexOfWord(tokens, 'returning')]
  if (returning !== undefined) throw script.refused(returning.start, 'RETURNING is not supported')
  // It would expand differently in a condition and in its negation.
  const columns = tokens.find((token, index) => isWord(token, 'columns') && isSign(tokens[index + 1], '('))
  if (columns !== undefined)
    throw script.refused(columns.start, 'COLUMNS() cannot select rows to change: name the columns')
}

/** As in `hash(t)` or `t::TEXT`. The row would include the column with its file. @throws SQL_REFUSED */
function refuseWholeRow({ script, rest }: Cursor, alias: string, columns: readonly string[]): void {
  const isAlias = (name: string): boolean => folded(identifier(name)) === folded(alias)
  const row = rest.find(({ kind, value }, index) => {
    const before = rest[index - 1]
    const after = rest[index + 1]
    const isValue = (isSign(before, '(') && isSign(after, ')', ',')) || isSign(after, ':')
    return kind !== 'text' && isAlias(value) && isValue && !isSign(before, '.')
  })
  if (row !== undefined && !columns.some(isAlias))
    throw script.refused(row.start, `the row ${alias} cannot be used as one value: name its columns`)
}

/** With Delta's names. */
function metricsOf(
  command: string,
  { updated, deleted, inserted }: StagedChange['counts'],
): Record<string, number> {
  if (command !== 'MERGE')
    return command === 'UPDATE' ? { numUpdatedRows: updated } : { numDeletedRows: deleted }
  return { numTargetRowsUpdated: updated, numTargetRowsDeleted: deleted, numTargetRowsInserted: inserted }
}

function summaryOf(command: string, { updated, deleted, inserted }: StagedChange['counts']): string {
  const updates = `updated ${groupedCount(updated, 'row')}`
  const deletes = `deleted ${groupedCount(deleted, 'row')}`
  if (command === 'MERGE') return `${updates}, ${deletes} and inserted ${groupedCount(inserted, 'row')} in`
  return command === 'UPDATE' ? `${updates} in` : `${deletes} from`
}
