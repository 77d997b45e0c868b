import type { SqlValue } from '../../duckdb/parameters.ts'
import type { UdfDefinition } from '../../udf/definition.ts'

const QUOTED_OR_NAME = /"[^"]*"|'[^']*'|\$p\d+|\b__udf\d+/g

/** Names the values and functions of a query while it is compiled. Equal ones share a name. */
export class Bindings {
  readonly #values = new Map<unknown, [name: string, value: SqlValue]>()
  readonly #functions = new Map<UdfDefinition, string>()

  bind(value: SqlValue): string {
    // A Map does not tell -0 from 0.
    const key = Object.is(value, -0) ? Symbol.for('-0') : value
    const entry = this.#values.get(key) ?? [`p${this.#values.size + 1}`, value]
    this.#values.set(key, entry)
    return `$${entry[0]}`
  }

  nameOf(udf: UdfDefinition): string {
    const name = this.#functions.get(udf) ?? `__udf${this.#functions.size + 1}`
    this.#functions.set(udf, name)
    return name
  }

  /** Only those that the query mentions: later steps may drop a column, and a value without a parameter is an error. */
  usedBy(sql: string): { values: Record<string, SqlValue>; functions: Record<string, UdfDefinition> } {
    const used = new Set(sql.match(QUOTED_OR_NAME))
    const functions = Array.from(this.#functions, ([udf, name]) => [name, udf] as const)
    return {
      values: Object.fromEntries(this.#values.values().filter(([name]) => used.has(`$${name}`))),
      functions: Object.fromEntries(functions.filter(([name]) => used.has(name))),
    }
  }
}
