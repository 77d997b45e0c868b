/**
 * The optimizations of the pinned DuckDB that change a result or fail a query, and how Shoal avoids each. `faults.slow.test.ts` fails for
 * an entry that an upgrade has made needless. Once the entry is deleted, the compiler points to its code.
 */

export interface Fault {
  /** Its name in the setting `disabled_optimizers`. */
  optimizer: string
  /**
   * - `disable`: no query uses the optimizer.
   * - `detect`: tasks disable it for the queries that can meet the fault.
   * - `rewrite`: the query gets a form that the faulty rule does not match. If it has no tree, tasks disable the optimizer.
   */
  remedy: 'disable' | 'detect' | 'rewrite'
  /**
   * An affected query has a token, or a pair of adjacent tokens, from each of these groups. Tasks parse no other queries.
   * For a query without a tree, the tokens alone decide.
   */
  tokens?: readonly (readonly string[])[]
}

export const FAULTS = {
  // TRY_CAST of a CSV column becomes the column's type, so a value that does not fit fails the query or loses its row.
  castInReader: { optimizer: 'type_pushdown', remedy: 'disable' },
  // avg() becomes a quotient of two doubles, which can have another last digit.
  roundedAverage: { optimizer: 'aggregate_function_rewriter', remedy: 'disable' },
  // A bound on row_number() becomes an aggregate that cannot spill, so many keys exhaust the memory.
  unspilledTopN: { optimizer: 'top_n_window_elimination', remedy: 'disable' },
  // A subquery that is correlated by `a <> b` gets the value of `a` where its result has `b`.
  correlatedInequality: {
    optimizer: 'deliminator',
    remedy: 'detect',
    tokens: [
      ['( select', '( from', '( with'],
      ['! =', '< >', 'distinct from', 'not'],
    ],
  },
  // A comparison of date_trunc() becomes a range. For units below a day, that is wrong on a DATE and in a repeated hour.
  comparedTruncation: {
    optimizer: 'expression_rewriter',
    remedy: 'rewrite',
    tokens: [
      ['date_trunc', 'datetrunc'],
      ['=', '<', '>', 'between', 'in', 'distinct from', 'case', 'nullif'],
    ],
  },
} as const satisfies Record<string, Fault>

export type FaultName = keyof typeof FAULTS

/** The names of the faults that have this remedy. */
export type FaultWith<Remedy extends Fault['remedy']> = {
  [Name in FaultName]: (typeof FAULTS)[Name]['remedy'] extends Remedy ? Name : never
}[FaultName]

export function faultsWith<Remedy extends Fault['remedy']>(remedy: Remedy): FaultWith<Remedy>[] {
  const faults: Record<string, Fault> = FAULTS
  return Object.keys(faults).filter((name): name is FaultWith<Remedy> => faults[name]?.remedy === remedy)
}
