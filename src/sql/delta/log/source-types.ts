import { z } from 'zod'
import { COLLATION_ORDERS } from '../../duckdb/collation-key.ts'
import type { Metadata } from './actions.ts'

/** The table property in which a mirror keeps its `SourceTypes`, as JSON. Users cannot set it. */
export const SOURCE_TYPES = 'shoal.mirror.sourceTypes'

const collation = z.object({
  /** A language tag, such as `en-US`. */
  locale: z.string(),
  /** Absent if Shoal cannot sort as the source does. */
  order: z.enum(COLLATION_ORDERS).optional().catch(undefined),
})

const sourceColumn = z.object({
  name: z.string(),
  /**
   * The name in `pg_type` of a built-in type, or of the items of an array, below all domains. Empty for other types,
   * and for text with a nondeterministic collation, whose `sql` ends in COLLATE.
   */
  base: z.string(),
  /** As in `atttypmod`, which holds the length of a `char(n)` or the digits of a `numeric`. */
  modifier: z.int(),
  isArray: z.boolean(),
  /** As a column would declare it, but without domains, such as `character(20)[]` or `citext`. */
  sql: z.string(),
  /** If the values or items are of an enum: its name without the schema, and its labels in their order. */
  enum: z.object({ schema: z.string(), name: z.string(), labels: z.array(z.string()) }).optional(),
  /** Of a text that does not sort by its bytes. */
  collation: collation.optional(),
})

const sourceTypes = z.object({
  /** A column that the option `types` gives another type is not listed. */
  columns: z.array(sourceColumn),
  /** Empty if the source has none, or if the mirror lacks one of its columns. */
  primaryKey: z.array(z.string()),
  /** That of the database, unless it sorts by bytes. */
  defaultCollation: collation.optional(),
})

/** How a source sorts text by a language. */
export type Collation = z.infer<typeof collation>

/** The type that a column of a mirror has in its source. */
export type SourceColumn = z.infer<typeof sourceColumn>

/** What PostgreSQL declares about the table that a mirror copies. The stored values do not depend on it. */
export type SourceTypes = z.infer<typeof sourceTypes>

/** Undefined for all tables but mirrors that record them. */
export function sourceTypesOf({ configuration }: Metadata): SourceTypes | undefined {
  const json = configuration[SOURCE_TYPES]
  return typeof json === 'string' ? sourceTypes.parse(JSON.parse(json)) : undefined
}
