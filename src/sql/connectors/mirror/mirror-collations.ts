import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import type { Collation } from '../../delta/log/source-types.ts'
import { COLLATION_ORDERS, collationKey } from '../../duckdb/collation-key.ts'
import { Database } from '../../duckdb/database.ts'
import { DuckError } from '../../duckdb/sql-errors.ts'
import { identifier, literal } from '../../duckdb/sql-text.ts'
import type { SourceSnapshot } from '../source-snapshot.ts'

/**
 * Finds out how a source sorts text. The name of a locale does not tell, since each C library has its own rules. So the source
 * sorts a sample, and Shoal takes the order of its own that gives the same result.
 */

/** Orders differ in case, punctuation, digits, accented letters, pairs of letters, and scripts. */
const SAMPLE = [
  "|a|A|b|B|z|Z|ab|aB|Ab|a-b|a_b|a.b|a,b|a-c|a/a|a+d|a$|-b|_c|a b|a c| c|a'c|a@a",
  '1|2|10|1-1|11|aa|cha|cz|da|i|I|j|ll|lz|v|w|y',
  'ä|Ä|äb|äz|ad|af|å|á|ç|é|É|éa|ez|ł|ñ|nz|ö|oz|š|sz|ß|sr|st|ü|uz|α|Ω|б|Я|中|文',
].flatMap(texts => texts.split('|'))

const probe = z.object({
  name: z.string(),
  locale: z.string(),
  hasRules: z.boolean(),
  isExact: z.boolean(),
  sorted: z.array(z.string()),
})

/** The collation of a column, or the default of a database. */
export interface SourceCollation {
  name: string
  /** False for a nondeterministic one, under which different bytes may be equal. */
  isExact: boolean
  /** Undefined if it sorts by bytes. */
  collation: Collation | undefined
}

/** @returns the default of the database, followed by the collation of each of these text columns */
export async function sourceCollations(
  snapshot: SourceSnapshot,
  columns: readonly string[],
  signal: AbortSignal,
): Promise<SourceCollation[]> {
  const found = new Map<string, Collation | undefined>()
  const all: SourceCollation[] = []
  for (const each of await probesOf(snapshot, columns)) {
    const { name, isExact } = each
    if (isExact && !found.has(name)) found.set(name, await collationOf(each, signal))
    all.push({ name, isExact, collation: found.get(name) })
  }
  return all
}

/** A row of NULLs has the collations of the columns, also for a view or a query. */
async function probesOf(
  { connection, selection }: SourceSnapshot,
  columns: readonly string[],
): Promise<z.infer<typeof probe>[]> {
  const isUnicode = `SELECT current_setting('server_encoding') = 'UTF8' AS "isUnicode"`
  const [server] = await connection.rows(z.object({ isUnicode: z.boolean() }), isUnicode)
  const sample = SAMPLE.filter(text => server!.isUnicode || /^\p{ASCII}*$/u.test(text))
  const texts = ['NULL::text', ...columns.map(name => `source.${identifier(name)}::text`)]
  const probes = texts.map(
    (text, at) =>
      `(${at}, pg_collation_for(${text}) COLLATE "C", ARRAY(SELECT x FROM unnest($1::text[]) x ORDER BY coalesce(${text}, x)))`,
  )
  // The catalog's columns differ between versions, so they are read as JSON.
  const sql = `
    SELECT name, sorted,
      coalesce(coll ->> 'colllocale', coll ->> 'colliculocale', nullif(coll ->> 'collcollate', ''),
        db ->> 'datlocale', db ->> 'daticulocale', db ->> 'datcollate') AS locale,
      CASE name WHEN '"default"' THEN db ->> 'daticurules' ELSE coll ->> 'collicurules' END IS NOT NULL AS "hasRules",
      coll ->> 'collisdeterministic' IS DISTINCT FROM 'false' AS "isExact"
    FROM (
      SELECT probe.* FROM (SELECT) one
        LEFT JOIN (SELECT ${columns.map(identifier).join(', ')} FROM ${selection.from} LIMIT 0) source ON true,
        LATERAL (VALUES ${probes.join(', ')}) probe(at, name, sorted)
    ) probes
      CROSS JOIN (SELECT to_json(d) AS db FROM pg_database d WHERE datname = current_database()) current
      LEFT JOIN LATERAL (
        SELECT to_json(c) AS coll FROM pg_collation c
        WHERE collname = (parse_ident(name))[cardinality(parse_ident(name))]::name
          AND name = CASE WHEN pg_collation_is_visible(oid) THEN '' ELSE collnamespace::regnamespace || '.' END || quote_ident(collname)
        LIMIT 1
      ) declared ON true
    ORDER BY at`
  return await connection.rows(probe, sql, [sample])
}

async function collationOf(
  { locale: given, hasRules, sorted }: z.infer<typeof probe>,
  signal: AbortSignal,
): Promise<Collation | undefined> {
  if (isDeepStrictEqual(sorted, sorted.toSorted())) return undefined
  const locale = given.replace(/\..*/, '').replaceAll('_', '-')
  // No sample would show what the rules of a user have changed.
  if (hasRules) return { locale: `${locale} with rules` }
  await using database = await Database.open({ signal })
  const texts = `unnest([${sorted.map(text => literal(text)).join(', ')}]) AS sample(x)`
  // Unlike ICU, glibc keeps the general order for Russian, and puts capitals first for Turkish and in Canada.
  for (const tag of [locale, 'und', `${locale}-u-kf-upper`])
    for (const order of COLLATION_ORDERS) {
      const rows = await database
        .rows(`FROM ${texts} ORDER BY ${collationKey('x', tag, order)}`)
        // DuckDB lacks some keywords of locales.
        .catch((error: unknown) => (error instanceof DuckError ? [] : Promise.reject(error)))
      if (isDeepStrictEqual(rows.flat(), sorted)) return { locale: tag, order }
    }
  return { locale }
}
