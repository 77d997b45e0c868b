import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import { hasCode } from '../../base/errors.ts'
import { identifier, literal } from '../duckdb/sql-text.ts'
import { CONNECTOR } from './config.ts'
import { Connection } from './connection/connection.ts'
import { postgresFailed } from './connection/failures.ts'
import { resolveTypes } from './postgres-types.ts'
import { readColumns, type ReadColumn } from './read-columns.ts'
import type { Selection } from './selection.ts'

const READ_ONLY = 'ISOLATION LEVEL REPEATABLE READ, READ ONLY'

/** LOCK, `ctid` and `xmin` need a grant on the whole table. */
const IS_TABLE = `
  SELECT relkind IN ('r', 'p') AND has_table_privilege(oid, 'SELECT') AS "isTable"
  FROM pg_class WHERE oid = to_regclass($1)`

const heap = z.object({
  oid: z.string(),
  kind: z.string(),
  file: z.string(),
  pages: z.int(),
  bytes: z.number(),
})

/** The table, and then its partitions and children. */
const HEAPS = `
  WITH RECURSIVE tree(oid) AS (SELECT $1::regclass::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = oid)
  SELECT oid::text, relkind AS kind, relfilenode::text AS file, coalesce(pg_table_size(oid), 0) AS bytes,
    coalesce(pg_relation_size(oid), 0) / current_setting('block_size')::int AS pages
  FROM tree JOIN pg_class USING (oid) ORDER BY oid <> $1::regclass, pg_class.oid`

/** The snapshot shows `pg_class` as it was, and the function the present file of a relation. */
const REWRITTEN = `
  SELECT FROM pg_locks LEFT JOIN pg_class ON oid = relation
  WHERE pid = pg_backend_pid() AND pg_relation_filenode(relation) <> coalesce(relfilenode, 0)
    AND (oid IS NULL OR relfilenode <> 0)`

/** The labels of enums and the attributes of composite types, among the types of the columns and all within them. */
const TYPES = `
  WITH RECURSIVE used(oid) AS (
    SELECT unnest($1::oid[])
    UNION
    SELECT part FROM used JOIN pg_type t USING (oid), LATERAL (
      SELECT typbasetype UNION ALL SELECT typelem
      UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0
      UNION ALL SELECT rngsubtype FROM pg_range r WHERE t.oid::text IN (rngtypid::text, to_json(r) ->> 'rngmultitypid')
    ) parts(part)
  )
  SELECT concat(oid, ' ', enumlabel) AS part FROM pg_enum WHERE enumtypid IN (TABLE used)
  UNION ALL
  SELECT concat(attrelid, ' ', attnum, ' ', atttypid) FROM used JOIN pg_type USING (oid)
    JOIN pg_attribute ON attrelid = typrelid AND attnum > 0
  ORDER BY 1`

/** A transaction that sees one state of a source. */
export class SourceSnapshot implements AsyncDisposable {
  readonly selection: Selection
  readonly connection: Connection
  readonly columns: readonly ReadColumn[]
  /** Empty unless the source is a table whose rows are all on this server, and whose system columns may be read. */
  readonly heaps: readonly z.infer<typeof heap>[]

  private constructor(
    selection: Selection,
    connection: Connection,
    columns: readonly ReadColumn[],
    heaps: SourceSnapshot['heaps'],
  ) {
    this.selection = selection
    this.connection = connection
    this.columns = columns
    this.heaps = heaps
  }

  /**
   * A snapshot that is older than a TRUNCATE or a rewriting ALTER sees no rows. So a table is locked first. What a view
   * or query reads is locked only by its planning, and the snapshot is taken again if that was too late.
   */
  static async open(selection: Selection, signal: AbortSignal): Promise<SourceSnapshot> {
    const { address, target, from, isQuery, where } = selection
    await using stack = new AsyncDisposableStack()
    const connection = stack.use(await Connection.open(address, target, signal))
    const [found] = isQuery ? [] : await connection.rows(z.object({ isTable: z.boolean() }), IS_TABLE, [from])
    for (let attempt = 0; attempt < CONNECTOR.snapshotAttempts; attempt++) {
      await connection.begin(READ_ONLY)
      if (found?.isTable) await connection.run(`LOCK TABLE ${from} IN ACCESS SHARE MODE`)
      const items = selection.columns?.map(identifier).join(', ') ?? '*'
      const fields = await connection.describe(`SELECT ${items} FROM ${from} WHERE ${where}`)
      if ((await connection.rows(z.unknown(), REWRITTEN)).length > 0) {
        await connection.end('ROLLBACK')
        continue
      }
      const columns = readColumns(target, fields, await resolveTypes(connection, fields), selection)
      const heaps = found?.isTable ? await connection.rows(heap, HEAPS, [from]) : []
      stack.move()
      return new SourceSnapshot(selection, connection, columns, heaps.some(isForeign) ? [] : heaps)
    }
    throw postgresFailed(target, 'its tables were rewritten each time that the read began: try again', {
      transient: true,
    })
  }

  /**
   * Opens a snapshot for `read`, and closes it. The server prints an enum or a composite value by the present
   * definition of its type, whatever the snapshot is. So `read` starts again if such a type was altered meanwhile.
   */
  static async consistently<T>(
    selection: Selection,
    signal: AbortSignal,
    read: (snapshot: SourceSnapshot) => Promise<T>,
  ): Promise<T> {
    for (let attempt = 0; attempt < CONNECTOR.snapshotAttempts; attempt++) {
      await using snapshot = await SourceSnapshot.open(selection, signal)
      const before = await snapshot.typeDefinitions()
      const result = await read(snapshot)
      if (before.length === 0) return result
      await snapshot.connection.end('ROLLBACK')
      if (isDeepStrictEqual(await snapshot.typeDefinitions(), before)) return result
    }
    const cause = 'an enum or a composite type of its columns was altered during each read: try again'
    throw postgresFailed(selection.target, cause, { transient: true })
  }

  /** What the text of the rows depends on, besides the rows. */
  async typeDefinitions(): Promise<unknown[]> {
    return await this.connection.rows(z.unknown(), TYPES, [this.columns.map(({ field }) => field.dataTypeID)])
  }

  /** The source's rows, after FROM. The lock does not keep a partition from being attached meanwhile. */
  get rows(): string {
    const { from, where } = this.selection
    const oids = this.heaps.map(({ oid }) => oid)
    const isParent = oids.length > 1 || this.heaps[0]?.kind === 'p'
    return `${from} WHERE ${where}${isParent ? ` AND tableoid = ANY('{${oids.join()}}'::oid[])` : ''}`
  }

  /** Conditions that divide the rows by their pages. They apply to the parent, whose grants and row security count. */
  async ranges(): Promise<string[]> {
    const { connections } = this.selection
    const pages = this.heaps.reduce((most, each) => Math.max(most, each.pages), 0)
    const bytes = this.heaps.reduce((sum, each) => sum + each.bytes, 0)
    const count = Math.min(
      pages,
      Math.floor(bytes / CONNECTOR.rangeBytesMin),
      connections * CONNECTOR.rangesPerConnection,
    )
    if (count <= 1 || connections === 1) return ['true']
    // Earlier servers would scan the whole table for each range.
    const recent = `SELECT WHERE current_setting('server_version_num')::int >= 140000`
    if ((await this.connection.rows(z.unknown(), recent)).length === 0) return ['true']
    const start = (at: number): string => `'(${Math.floor((pages * at) / count)},0)'`
    return Array.from({ length: count }, (_, at) => `ctid >= ${start(at)} AND ctid < ${start(at + 1)}`)
  }

  /** @returns the name by which other connections `join` */
  async export(): Promise<string> {
    const sql = 'SELECT pg_export_snapshot() AS name'
    return (await this.connection.rows(z.object({ name: z.string() }), sql))[0]!.name
  }

  /** Opens another connection that sees the same rows. Undefined if the server refuses that now. */
  async join(name: string, signal: AbortSignal): Promise<Connection | undefined> {
    const { address, target, from } = this.selection
    await using stack = new AsyncDisposableStack()
    try {
      const other = stack.use(await Connection.open(address, target, signal))
      await other.begin(READ_ONLY)
      // Behind an ALTER that waits for the first connection, it would wait for ever, unseen by the deadlock detector.
      await other.run(
        `LOCK TABLE ${from} IN ACCESS SHARE MODE NOWAIT; SET TRANSACTION SNAPSHOT ${literal(name)}`,
      )
      stack.move()
      return other
    } catch (error) {
      if (signal.aborted || hasCode(error, 'POSTGRES_FAILED')) return undefined
      throw error
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.connection[Symbol.asyncDispose]()
  }
}

function isForeign({ kind }: z.infer<typeof heap>): boolean {
  return kind === 'f'
}
