import { identifier } from '../../../sql/duckdb/sql-text.ts'
import type { Collation, MirrorColumn } from '../../../sql/serving.ts'
import { declaredName } from '../../values/types.ts'

const DEFAULT_OID = 100
const COLLATABLE = /^(?:text|varchar|bpchar|name)\b/

/**
 * The collations of one query's mirrors. The analyzer declares each as a copy of "C", so that PostgreSQL derives the collation of
 * every expression, and the printer has only to look it up.
 */
export class Collations {
  /** Those besides the default. */
  readonly #own: Collation[]
  /** That of the first mirror's database, for texts that come from no text column. Undefined for bytes. */
  readonly #default: Collation | undefined

  constructor(tables: readonly { columns: readonly MirrorColumn[] }[]) {
    const columns = tables.flatMap(table => table.columns)
    this.#default = columns.find(({ defaultCollation }) => defaultCollation)?.defaultCollation
    const all = columns.flatMap(({ source }) => source?.collation ?? [])
    const byKey = new Map(all.map(each => [keyOf(each), each]))
    byKey.delete(keyOf(this.#default))
    this.#own = [...byKey.values()]
  }

  /** Qualified and quoted. @param schema Quoted. */
  names(schema: string): string[] {
    return this.#own.map((_, at) => `${schema}.${identifier(`mirror ${at + 1}`)}`)
  }

  /** What follows the type of a column. @param schema Quoted. */
  clause({ source, type }: MirrorColumn, schema: string): string {
    const key = keyOf(source?.collation)
    if (key === keyOf(this.#default) || !COLLATABLE.test(source?.base ?? declaredName(type))) return ''
    return ` COLLATE ${this.names(schema)[this.#own.findIndex(each => keyOf(each) === key)] ?? '"C"'}`
  }

  /** Those that do not sort by bytes. @param oids The analyzer's, in the order of `names`. */
  byOid(oids: readonly number[]): Map<number, Collation> {
    const found = new Map(this.#own.map((each, at) => [oids[at]!, each]))
    return this.#default ? found.set(DEFAULT_OID, this.#default) : found
  }
}

function keyOf(collation: Collation | undefined): string {
  return JSON.stringify([collation?.locale, collation?.order])
}
