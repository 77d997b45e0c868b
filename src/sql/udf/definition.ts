import type { IntegerUse } from '../../closure/analysis/integer-uses.ts'

/** A JavaScript function that queries can call, as `udf()` defines it. */
export interface UdfDefinition {
  /** The SQL type of its results, as the user wrote it. */
  returns: string
  /** Calls it with NULL arguments too. Otherwise a NULL argument gives NULL without a call. */
  callsOnNull: boolean
  /** Equal arguments may give different results. Unless the user has declared it, the query that captures it decides. */
  isVolatile?: boolean | undefined
  /** Rows with equal arguments share no call, because it uses code of which nothing shows whether it is volatile. */
  callsEachRow?: true
  /** The type in which it gets 64-bit integers, if the user has chosen one. */
  integers?: 'bigint' | 'number' | undefined
  /** Its expressions that are mistakes for some types of arguments. */
  integerUses?: readonly IntegerUse[]
  /** Where the user defined it, "job.ts:12", for messages. */
  site: string | undefined
  fn(this: void, ...args: unknown[]): unknown
}

/** The definition of each result of `udf()`. */
export const definitions = new WeakMap<object, UdfDefinition>()
