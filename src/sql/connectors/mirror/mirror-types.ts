import { hash } from 'node:crypto'
import { z } from 'zod'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import type { SourceColumn, SourceTypes } from '../../delta/log/source-types.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import { defaultType, isStoredAs, itemType } from '../postgres-types.ts'
import type { ReadColumn } from '../read-columns.ts'
import type { SourceSnapshot } from '../source-snapshot.ts'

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

/** In the order of its declaration. A primary key is not unique among a table's children, unless they are partitions. */
const KEY = `
  SELECT attname AS name FROM pg_constraint JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY(conkey)
  WHERE conrelid = $1::regclass AND contype = 'p'
    AND NOT EXISTS (SELECT FROM pg_inherits JOIN pg_class c ON c.oid = inhparent WHERE c.oid = conrelid AND relkind <> 'p')
  ORDER BY array_position(conkey, attnum)`

/** The types whose values compare as the text that a mirror stores. */
export const TEXT_TYPES = ['text', 'varchar', 'name']
const COLLATABLE = [...TEXT_TYPES, 'bpchar']
const collation = z.object({ at: z.int(), name: z.string(), isBytewise: z.boolean(), isExact: z.boolean() })

/** What the source declares about the columns of a mirror. */
export interface SourceDeclarations {
  types: SourceTypes
  /** The text columns that are equal where their bytes are, but sort by the rules of a language. */
  collated: string[]
  /** The columns of numbers, times and the like that the option `types` stores as text. */
  asText: ReadColumn[]
}

/** Reads the catalog in the snapshot of the rows, so that the labels of an enum are those of the stored values. */
export async function sourceDeclarations(snapshot: SourceSnapshot): Promise<SourceDeclarations> {
  const { connection } = snapshot
  const columns = snapshot.columns.filter(({ type, source }) => isStoredAs(type, source))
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
  return {
    types: { columns: declared, primaryKey: await uniqueKey(snapshot) },
    asText: snapshot.columns.filter(
      ({ type, source }) => type.kind === 'text' && itemType(source).kind !== 'text',
    ),
    collated: collations.filter(each => each.isExact && !each.isBytewise).map(({ at }) => columns[at]!.name),
  }
}

/** The source's primary key, if it is also one among the rows of the mirror. Otherwise empty. */
async function uniqueKey({ connection, columns, selection }: SourceSnapshot): Promise<string[]> {
  if (selection.isQuery) return []
  const parts = await connection.rows(z.object({ name: z.string() }), KEY, [selection.from])
  const keys = parts.map(({ name }) => name)
  // Different numbers may become one float.
  const isExact = (key: string): boolean =>
    columns.some(
      ({ name, type, source }) =>
        name === key && (type.kind !== 'float' || isSameType(type, defaultType(source))),
    )
  return keys.every(isExact) ? keys : []
}

/** Changes if a column gets another type or collation in the source, but not if an enum is altered. */
export function columnsHash({ types, collated }: SourceDeclarations): string {
  const columns = types.columns.map(column => [
    column.name,
    column.enum ? ['enum', column.isArray] : column.sql,
  ])
  return hash('sha256', JSON.stringify([columns, collated]))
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
    return `(${columns.indexOf(column)}, pg_collation_for(${text}) COLLATE "C", ${text} < 'a')`
  })
  // Servers before version 12 lack `collisdeterministic`.
  const sql = `
    WITH probes AS (
      SELECT probe.* FROM (SELECT) one
        LEFT JOIN (SELECT ${texts.map(({ name }) => identifier(name)).join(', ')} FROM ${selection.from} LIMIT 0) source ON true,
        LATERAL (VALUES ${probes.join(', ')}) probe(at, name, "isBytewise")
    )
    SELECT *, name COLLATE "C" NOT IN (
      SELECT CASE WHEN pg_collation_is_visible(oid) THEN '' ELSE collnamespace::regnamespace || '.' END || quote_ident(collname)
      FROM pg_collation c WHERE to_json(c) ->> 'collisdeterministic' = 'false'
    ) AS "isExact"
    FROM probes ORDER BY at`
  return await connection.rows(collation, sql)
}
