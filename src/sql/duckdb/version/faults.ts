/**
 * The optimizations of the pinned DuckDB that change a result, and how Shoal avoids each. `faults.slow.test.ts` fails for
 * an entry that an upgrade has made needless. Once the entry is deleted, the compiler points to its code.
 */

export interface Fault {
  /** Its name in the setting `disabled_optimizers`, or `WHOLE_OPTIMIZER`. */
  optimizer: string
  /**
   * - `disable`: no query uses the optimizer.
   * - `detect`: tasks disable it for the queries that can meet the fault.
   * - `rewrite`: the query gets a form that the faulty rule does not match. If it has no tree, tasks disable the optimizer.
   */
  remedy: 'disable' | 'detect' | 'rewrite'
  /**
   * An affected query has a token, or a pair of adjacent tokens, from each of these groups. `(word)` is a word anywhere
   * within parentheses. Tasks parse no other queries. For a query without a tree, the tokens alone decide.
   */
  tokens?: readonly (readonly string[])[]
}

/** For optimizations that have no switch of their own. */
export const WHOLE_OPTIMIZER = 'all'

const SUBQUERY = ['( select', '( from', '( with']
const INNER_LIMIT = ['(limit)', '(offset)', '(fetch)']
const COMPARISON = ['=', '<', '>', 'between', 'in', 'distinct from', 'case', 'nullif']

export const FAULTS = {
  // The input of a window is computed twice, with other values of random() and volatile udfs (duckdb/duckdb#24302).
  windowInputTwice: { optimizer: 'window_self_join', remedy: 'disable' },
  // A bound on row_number() keeps the wrong rows if the sort column has NULLs. One on
  // `row_number(ORDER BY x) OVER (ORDER BY y)` becomes a top-N by y (duckdb/duckdb#23678).
  firstRowAmongNulls: { optimizer: 'top_n_window_elimination', remedy: 'disable' },
  // Groups still count as unique after unnest(), so an outer join to them is dropped, with the rows that it multiplies.
  joinToUnnested: { optimizer: 'join_elimination', remedy: 'disable' },

  // If statistics prove its inequalities, an anti join gives no rows, even with an empty right side (duckdb/duckdb#24788).
  emptyAntiJoin: { optimizer: 'statistics_propagation', remedy: 'detect', tokens: [['anti join']] },
  // The bounds of a DATE column become TIMESTAMPTZ at UTC, while its values are converted in the query's time zone.
  zonedDateBounds: { optimizer: 'statistics_propagation', remedy: 'detect' },
  // A correlated `<>` matches NULL (duckdb/duckdb#23979), matches nothing beside `<`, and swaps its operands in the result.
  correlatedInequality: {
    optimizer: 'deliminator',
    remedy: 'detect',
    tokens: [SUBQUERY, ['! =', '< >', 'distinct from', 'not']],
  },
  // A join filters the scan below a LIMIT, OFFSET or DISTINCT ON, which then picks other rows.
  joinOverLimit: {
    optimizer: 'join_filter_pushdown',
    remedy: 'detect',
    tokens: [[...INNER_LIMIT, 'distinct on']],
  },
  // A top-N skips row groups below another LIMIT, with the same effect.
  topOverLimit: {
    optimizer: 'top_n',
    remedy: 'detect',
    tokens: [INNER_LIMIT, ['order by']],
  },
  // A volatile condition moves below a window, grouping or DISTINCT, and so removes rows from its input.
  volatileFilter: {
    optimizer: 'filter_pushdown',
    remedy: 'detect',
    tokens: [
      ['random (', 'uuid (', 'uuidv4', 'uuidv7', 'gen_random_uuid'],
      ['where', 'having', 'qualify'],
    ],
  },
  // A simple regular expression becomes LIKE, and loses an anchor in its middle: 'a$b' matches 'ab'.
  innerAnchor: { optimizer: 'expression_rewriter', remedy: 'detect', tokens: [['regexp_matches']] },
  // A repeated expression is computed once, outside TRY, where its error fails the query.
  repeatedInTry: { optimizer: 'common_subexpressions', remedy: 'detect', tokens: [['try (']] },
  // A long IN list becomes a join, which computes its operand outside the CASE or TRY that guards it.
  guardedInList: { optimizer: 'in_clause', remedy: 'detect', tokens: [['in ('], ['case', 'if (', 'try (']] },
  // A lateral SELECT of unnest() and another outer column fails with an internal error.
  lateralUnnest: { optimizer: 'unnest_rewriter', remedy: 'detect', tokens: [SUBQUERY, ['unnest', 'unlist']] },

  // `a = b OR (a IS NULL AND b IS NULL)` becomes IS NOT DISTINCT FROM, which is false where the original is NULL.
  equalOrNull: {
    optimizer: 'expression_rewriter',
    remedy: 'rewrite',
    tokens: [['or'], ['and'], ['is null', 'isnull']],
  },
  // A comparison of date_trunc() becomes a range or a constant. That is wrong for NULL (duckdb/duckdb#24368), and for
  // units below a day on a DATE or in a repeated hour.
  comparedTruncation: {
    optimizer: 'expression_rewriter',
    remedy: 'rewrite',
    tokens: [['date_trunc', 'datetrunc'], COMPARISON],
  },
  // A comparison with a constant drops a narrowing TRY_CAST, and with it the NULLs of the values that do not fit.
  comparedTryCast: {
    optimizer: 'expression_rewriter',
    remedy: 'rewrite',
    tokens: [['try_cast'], COMPARISON],
  },
  // Any comparison of `n * -1` with the least integer of its type is false.
  comparedNegation: {
    optimizer: 'expression_rewriter',
    remedy: 'rewrite',
    tokens: [['*'], ['- 1'], COMPARISON],
  },
  // Two constant bounds on a list or struct become a BETWEEN, which fails for these types.
  nestedBounds: {
    optimizer: 'filter_pushdown',
    remedy: 'rewrite',
    tokens: [
      ['<', '>', 'between'],
      ['> [', '> {', '= [', '= {', 'between [', 'between {'],
      ['< [', '< {', '= [', '= {', 'and [', 'and {'],
    ],
  },
  // A window without keys or order is streamed. There first_value ignores its frame (duckdb/duckdb#24458), and calls with
  // IGNORE NULLS take the rows that another has chosen.
  streamedWindow: {
    optimizer: WHOLE_OPTIMIZER,
    remedy: 'rewrite',
    tokens: [
      ['first_value', 'first (', 'ignore nulls'],
      ['( rows', '( groups'],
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
