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
  readonly #others: Collation[]
  /** That of the first mirror's database, for texts that come from no text column. Undefined for bytes. */
  readonly #default: Collation | undefined

  constructor(tables: readonly { columns: readonly MirrorColumn[] }[]) {
    const columns = tables.flatMap(table => table.columns)
    this.#default = columns.find(({ defaultCollation }) => defaultCollation)?.defaultCollation
    const all = columns.flatMap(({ source }) => source?.collation ?? [])
    const byId = new Map(all.map(each => [collationId(each), each]))
    byId.delete(collationId(this.#default))
    this.#others = [...byId.values()]
  }

  /** Qualified and quoted. @param schema Quoted. */
  names(schema: string): string[] {
    return this.#others.map((_, at) => `${schema}.${identifier(`mirror ${at + 1}`)}`)
  }

  /** What follows the type of a column. @param schema Quoted. */
  clause({ source, type }: MirrorColumn, schema: string): string {
    const id = collationId(source?.collation)
    if (id === collationId(this.#default) || !COLLATABLE.test(source?.base ?? declaredName(type))) return ''
    return ` COLLATE ${this.names(schema)[this.#others.findIndex(each => collationId(each) === id)] ?? '"C"'}`
  }

  /** Those that do not sort by bytes. @param oids The analyzer's, in the order of `names`. */
  byOid(oids: readonly number[]): Map<number, Collation> {
    const found = new Map(this.#others.map((each, at) => [oids[at]!, each]))
    return this.#default ? found.set(DEFAULT_OID, this.#default) : found
  }
}

function collationId(collation: Collation | undefined): string {
  return JSON.stringify([collation?.locale, collation?.order])
}
