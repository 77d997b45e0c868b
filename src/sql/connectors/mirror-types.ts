import { z } from 'zod'
import { isSameType } from '../../rows/types/duckdb-types.ts'
import type { SourceColumn, SourceTypes } from '../delta/log/source-types.ts'
import { identifier } from '../duckdb/sql-text.ts'
import { defaultType } from './postgres-types.ts'
import type { ReadColumn } from './read-columns.ts'
import type { SourceSnapshot } from './source-snapshot.ts'
import { primaryKey } from './target-table.ts'

/** Follows domains and arrays down to an enum. */
const ENUMS = `
  WITH RECURSIVE chain(at, type) AS (
    SELECT at - 1, type FROM unnest($1::oid[]) WITH ORDINALITY given(type, at)
    UNION ALL
    SELECT at, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END FROM chain JOIN pg_type ON oid = type
  )
  SELECT at, nspname AS schema, typname AS name,
    ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = type ORDER BY enumsortorder) AS labels
  FROM chain JOIN pg_type t ON t.oid = type AND typtype = 'e' JOIN pg_namespace n ON n.oid = typnamespace`
const enumType = z.object({ at: z.int(), schema: z.string(), name: z.string(), labels: z.array(z.string()) })

const COLLATABLE = ['text', 'varchar', 'bpchar', 'name']
const collation = z.object({ at: z.int(), name: z.string(), isBytewise: z.boolean(), isExact: z.boolean() })

/** What the source declares about the columns of a mirror. */
export interface SourceDeclarations {
  types: SourceTypes
  /** The text columns that are equal where their bytes are, but sort by the rules of a language. */
  collated: string[]
}

/** Reads the catalog in the snapshot of the rows, so that the labels of an enum are those of the stored values. */
export async function sourceDeclarations(snapshot: SourceSnapshot): Promise<SourceDeclarations> {
  const { connection, selection } = snapshot
  const columns = snapshot.columns.filter(({ type, source }) => isSameType(type, defaultType(source)))
  const enums = await connection.rows(enumType, ENUMS, [columns.map(({ field }) => field.dataTypeID)])
  const collations = await collationsOf(snapshot, columns)
  const declared = columns.map(({ name, source }, at): SourceColumn => {
    // Such a column is no ordinary text: different bytes may be equal.
    const loose = collations.find(each => each.at === at && !each.isExact)
    if (loose !== undefined) return { name, ...source, base: '', sql: `${source.sql} COLLATE ${loose.name}` }
    const found = enums.find(each => each.at === at)
    if (found === undefined) return { name, ...source }
    return { name, ...source, enum: { schema: found.schema, name: found.name, labels: found.labels } }
  })
  const keys = selection.isQuery ? [] : await primaryKey(connection, selection.from)
  // A primary key is not unique among a table's children, unless they are partitions.
  const { heaps } = snapshot
  const isKey =
    (heaps.length <= 1 || heaps[0]!.kind === 'p') &&
    keys.every(key => columns.some(({ name }) => name === key))
  return {
    types: { columns: declared, primaryKey: isKey ? keys : [] },
    collated: collations.filter(each => each.isExact && !each.isBytewise).map(({ at }) => columns[at]!.name),
  }
}

/** A row of NULLs has the collations of the columns, also for a view or a query. */
async function collationsOf(
  { connection, selection }: SourceSnapshot,
  columns: readonly ReadColumn[],
): Promise<z.infer<typeof collation>[]> {
  const texts = columns.filter(({ source }) => COLLATABLE.includes(source.base))
  if (texts.length === 0) return []
  const probes = texts.map(column => {
    const text = `coalesce(source.${identifier(column.name)}::text, 'B')`
    return `(${columns.indexOf(column)}, pg_collation_for(${text}), ${text} < 'a')`
  })
  // Servers before version 12 lack `collisdeterministic`.
  const sql = `
    SELECT probe.*, NOT EXISTS (
      SELECT FROM pg_collation c WHERE to_json(c) ->> 'collisdeterministic' = 'false' AND probe.name =
        CASE WHEN pg_collation_is_visible(c.oid) THEN '' ELSE collnamespace::regnamespace || '.' END || quote_ident(collname)
    ) AS "isExact"
    FROM (SELECT) one
      LEFT JOIN (SELECT ${texts.map(({ name }) => identifier(name)).join(', ')} FROM ${selection.from} LIMIT 0) source ON true,
      LATERAL (VALUES ${probes.join(', ')}) probe(at, name, "isBytewise")
    ORDER BY at`
  return await connection.rows(collation, sql)
}
