import type { Fragment } from '../../rdd/plan/fragment.ts'
import { parentIds } from '../../rdd/plan/graph/plan-graph.ts'
import type { NodeId, Plan, PlanNode } from '../../rdd/plan/plan.ts'
import { containsKind } from '../../rows/types/data-type.ts'
import { parseColumns } from '../../rows/types/duckdb-types.ts'
import { minorOf } from '../duckdb/version/supported.ts'
import { calledIn, isWord, tokensOf } from '../parser/text/tokens.ts'

/** What a leader must know of the plans that releases up to 0.8.0 made with DuckDB 1.5. It loads no DuckDB to parse them. */

/** They begin the clauses that choose or number rows by their order. */
const ORDERED_WORDS = 'limit offset fetch over sample tablesample positional asof recursive'.split(' ')

/** The functions of DuckDB 1.5 whose values change from run to run, or with the order of rows by more than rounding. */
const UNREPEATABLE = new Set(
  `any_value approx_count_distinct approx_quantile approx_top_k arbitrary arg_max arg_max_null arg_max_nulls_last arg_min
   arg_min_null arg_min_nulls_last argmax argmin array_agg first group_concat json_group_array json_group_object last list
   listagg max_by min_by mode reservoir_quantile string_agg gen_random_uuid random uuid uuidv4 uuidv7`.split(
    /\s+/,
  ),
)

export function isFormerFragment({ settings }: Pick<Fragment, 'settings'>): boolean {
  return minorOf(settings.version) === '1.5'
}

export function hasFormerSql({ nodes }: Plan): boolean {
  return nodes.some(node => node.op === 'fragment' && isFormerFragment(node.fragment))
}

/**
 * The shuffles of such a plan whose buckets get the same rows from either DuckDB, in whatever order it reads and writes
 * them. The two write other bytes for the same rows, so checksums cannot show that.
 */
export function repeatableShuffles({ nodes }: Plan): Set<NodeId> {
  // Only a shuffle and its values lie between an exchange's writer and its readers.
  const exchanges = new Set<NodeId>()
  const isRepeatable = (node: PlanNode): boolean =>
    parentIds(node).every(parent => exchanges.has(parent)) &&
    (node.op === 'fragment' ? writesSameRows(node.fragment) : node.op === 'shuffle' || node.op === 'steps')
  for (const [id, node] of nodes.entries()) if (isRepeatable(node)) exchanges.add(id)
  return new Set(exchanges.values().filter(id => nodes[id]!.op === 'shuffle'))
}

function writesSameRows(fragment: Fragment): boolean {
  const { sql, output, inputs, columns, settings } = fragment
  if (output.kind !== 'exchange' || !isFormerFragment(fragment) || settings.functions !== undefined)
    return false
  // The bounds of ranges are sampled keys, which a sum in another order may cross by its last digit.
  const mayRound =
    inputs.some(({ source }) => source.kind === 'exchange') &&
    parseColumns(columns).some(({ type }) => containsKind(type, 'float'))
  if (output.cut.by === 'range' && mayRound) return false
  const tokens = tokensOf(sql)
  const choosesRows = tokens.some(
    (token, at) =>
      isWord(token, ...ORDERED_WORDS) || (isWord(token, 'distinct') && isWord(tokens[at + 1], 'on')),
  )
  return !choosesRows && !calledIn(sql).some(name => UNREPEATABLE.has(name))
}
