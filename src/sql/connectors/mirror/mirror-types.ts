import { hash } from 'node:crypto'
import { z } from 'zod'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import type { SourceColumn, SourceTypes } from '../../delta/log/source-types.ts'
import { defaultType, isStoredAs, itemType } from '../postgres-types.ts'
import type { ReadColumn } from '../read-columns.ts'
import type { SourceSnapshot } from '../source-snapshot.ts'
import { sourceCollations } from './mirror-collations.ts'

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

const COLLATABLE = ['text', 'varchar', 'name', 'bpchar']

/** What the source declares about the columns of a mirror. */
export interface SourceDeclarations {
  types: SourceTypes
  /** The columns of numbers, times and the like that the option `types` stores as text. */
  asText: ReadColumn[]
}

/** Reads the catalog in the snapshot of the rows, so that the labels of an enum are those of the stored values. */
export async function sourceDeclarations(
  snapshot: SourceSnapshot,
  signal: AbortSignal,
): Promise<SourceDeclarations> {
  const { connection } = snapshot
  const columns = snapshot.columns.filter(({ type, source }) => isStoredAs(type, source))
  const enums = await connection.rows(enumType, ENUMS, [columns.map(({ field }) => field.dataTypeID)])
  const texts = columns.filter(({ source }) => COLLATABLE.includes(source.base)).map(({ name }) => name)
  const [ofDatabase, ...ofTexts] = await sourceCollations(snapshot, texts, signal)
  const declared = columns.map(({ name, source }, at): SourceColumn => {
    const own = ofTexts[texts.indexOf(name)]
    // Such a column is no ordinary text: different bytes may be equal.
    if (own?.isExact === false) return { name, ...source, base: '', sql: `${source.sql} COLLATE ${own.name}` }
    if (own?.collation !== undefined) return { name, ...source, collation: own.collation }
    const found = enums.find(each => each.at === at)
    if (found === undefined) return { name, ...source }
    return { name, ...source, enum: { schema: found.schema, name: found.name, labels: found.labels } }
  })
  return {
    types: {
      columns: declared,
      primaryKey: await uniqueKey(snapshot),
      defaultCollation: ofDatabase!.collation,
    },
    asText: snapshot.columns.filter(
      ({ type, source }) => type.kind === 'text' && itemType(source).kind !== 'text',
    ),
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

/** Changes if a column gets another type in the source, but not if an enum is altered. */
export function columnsHash({ types }: SourceDeclarations): string {
  const columns = types.columns.map(column => [
    column.name,
    column.enum ? ['enum', column.isArray] : column.sql,
  ])
  return hash('sha256', JSON.stringify(columns))
}
