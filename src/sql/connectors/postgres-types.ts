import { z } from 'zod'
import {
  BIGINT,
  BLOB,
  BOOLEAN,
  DATE,
  DECIMAL_DIGITS_MAX,
  decimalType,
  DOUBLE,
  FLOAT,
  INTEGER,
  isInstant,
  SMALLINT,
  TIMESTAMP,
  TIMESTAMPTZ,
  VARCHAR,
  type DataType,
  type ScalarType,
} from '../../rows/types/data-type.ts'
import { isSameType } from '../../rows/types/duckdb-types.ts'
import type { Connection, ResultField } from './connection/connection.ts'

const postgresType = z.object({
  /** The name in `pg_type` of a built-in type, or of the items of an array. Empty for other types. */
  base: z.string(),
  modifier: z.int(),
  isArray: z.boolean(),
  /** As a column would declare it, but without domains. */
  sql: z.string(),
})

/** The type of a column in PostgreSQL, below its domains. */
export type PostgresType = z.infer<typeof postgresType>

/** Follows domains, and one level of arrays whose items are separated by commas. */
const RESOLVED = `
  WITH RECURSIVE chain(at, type, modifier, is_array, depth) AS (
    SELECT at, type, modifier, false, 0 FROM unnest($1::oid[], $2::int[]) WITH ORDINALITY given(type, modifier, at)
    UNION ALL
    SELECT at, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, greatest(modifier, typtypmod),
      is_array OR typtype <> 'd', depth + 1
    FROM chain JOIN pg_type ON oid = type
    WHERE typtype = 'd' OR (NOT is_array AND typoutput = 'array_out'::regproc AND typdelim = ',')
  )
  SELECT DISTINCT ON (at) CASE WHEN typnamespace = 'pg_catalog'::regnamespace THEN typname::text ELSE '' END AS base,
    modifier, is_array AS "isArray", format_type(type, modifier) || CASE WHEN is_array THEN '[]' ELSE '' END AS sql
  FROM chain LEFT JOIN pg_type ON oid = type ORDER BY at, depth DESC`

const SAME_TYPES = new Map<string, ScalarType>(
  Object.entries({
    bool: BOOLEAN,
    int2: SMALLINT,
    int4: INTEGER,
    int8: BIGINT,
    float4: FLOAT,
    float8: DOUBLE,
    date: DATE,
    timestamp: TIMESTAMP,
    timestamptz: TIMESTAMPTZ,
    bytea: BLOB,
  }),
)
/** For a `numeric` that declares no precision, or one that DuckDB lacks. */
const ANY_NUMERIC = decimalType(DECIMAL_DIGITS_MAX, 18)

export function resolveTypes(
  connection: Connection,
  fields: readonly Pick<ResultField, 'dataTypeID' | 'dataTypeModifier'>[],
): Promise<PostgresType[]> {
  return connection.rows(postgresType, RESOLVED, [
    fields.map(field => field.dataTypeID),
    fields.map(field => field.dataTypeModifier),
  ])
}

/** The type that a column is read as by default. */
export function defaultType(type: PostgresType): DataType {
  return type.isArray ? { kind: 'list', item: itemType(type) } : itemType(type)
}

/** Whether a column of this type holds the source's values as PostgreSQL's dialect expects them of a mirror. */
export function isStoredAs(type: DataType, source: PostgresType): boolean {
  if (source.isArray) return type.kind === 'list' && isStoredAs(type.item, { ...source, isArray: false })
  // A plain `numeric` has no scale of its own, so any DECIMAL that takes its values will do.
  if (source.base === 'numeric' && source.modifier === -1) return type.kind === 'decimal'
  // A table's instants are TIMESTAMPTZ only for a query in another zone than UTC.
  return isInstant(type) ? source.base === 'timestamptz' : isSameType(type, itemType(source))
}

/** That of its values, or of their items. */
export function itemType({ base, modifier }: PostgresType): ScalarType {
  if (base !== 'numeric') return SAME_TYPES.get(base) ?? VARCHAR
  const { precision, scale } = digitsOf(modifier)
  return precision <= DECIMAL_DIGITS_MAX && scale <= precision ? decimalType(precision, scale) : ANY_NUMERIC
}

/** No `numeric` of this type has more decimal places. It is 0 for other types. */
export function placesMax({ base, modifier }: PostgresType): number {
  return base === 'numeric' ? digitsOf(modifier).scale : 0
}

/** Behind an offset of 4, the precision is in the upper half. A negative or missing scale reads as more than 1,000. */
function digitsOf(modifier: number): { precision: number; scale: number } {
  return { precision: (modifier - 4) >> 16, scale: (modifier - 4) & 0xffff }
}
