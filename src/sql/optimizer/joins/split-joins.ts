/**
 * Join reordering and staging: splits a multi-way join on different keys into a sequence of shuffle joins.
 *
 * Before:
 *   SELECT country, topic FROM events JOIN users USING (user_id) JOIN pages USING (page_id)
 * After:
 *   SELECT country, topic
 *   FROM (SELECT country, page_id FROM events JOIN users USING (user_id) OFFSET 0) JOIN pages USING (page_id)
 *
 * A SELECT is partitioned by one key, so the tables that share a key run first, and the rule repeats for further keys.
 * Outer joins and USING joins keep their order. It rejects cross products, and avoids join explosion on low-cardinality
 * keys.
 */
import { QueryAnalysis } from '../../planner/query-analysis.ts'
import { isOrigin, type TableOccurrence, type Term } from '../../planner/scope.ts'
import { bytesOf } from '../../planner/steps/relation.ts'
import { replaceNode, copied, type From, type Select } from '../../parser/tree.ts'
import { ifDistributable, NotDistributable } from '../../parser/not-distributable.ts'
import { joinsOf } from '../from-columns.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { dropStarOfExists, selectsIn, stageSubtree } from '../staging.ts'
import { fenced } from '../trees.ts'
import { commaFirst, joinedFirst, joinsAfterComma } from './join-order.ts'
import { estimatePartitioning, readBy, type PartitioningEstimate } from './partitioning-estimate.ts'
import { leavesOf } from '../../parser/nodes.ts'

/** A join subtree that could run first. `find` locates it in a copy of the query, and may reorder that copy. */
interface Candidate {
  /** An index into `selectsIn(query)`. */
  index: number
  /** The number of large tables in the subtree. */
  large: number
  find: (holder: Select) => From | Promise<From>
}

interface Trial {
  query: Select
  /** The subtree broadcasts no large table. */
  isAllPartitioned: boolean
  /** The subtree joins large tables on low-cardinality keys. The rest of the query may have a better key. */
  mayMultiply: boolean
}

/** A column with fewer Parquet bytes per row is assumed to have low cardinality. */
const LOW_CARDINALITY_BYTES = 0.75

export const splitJoins: OptimizerRule = {
  name: 'split-joins',
  stage: 'select',
  async apply(query, context) {
    const { graph } = context.analysis
    const estimate = await estimatePartitioning(context.analysis, context)
    // One key suffices unless a large table would be broadcast.
    if (estimate === undefined || estimate.broadcast.length === 0) return undefined
    // An unknown key belongs to no table, like a column of `unnest`.
    const hasUnknownKey = estimate.large.some(each => graph.neighboursOf(each).includes(undefined))
    // A table without any key is broadcast in every order of the joins.
    if (!hasUnknownKey && !estimate.broadcast.some(each => graph.isKeyed(each))) return undefined
    const trials: Trial[] = []
    for (const candidate of candidatesOf(query, estimate, context)) {
      const trial = await ifDistributable(() => tryCandidate(copied(query), candidate, estimate, context))
      if (trial === undefined) continue
      if (trial.isAllPartitioned && !trial.mayMultiply) return trial.query
      trials.push(trial)
    }
    const fallback = (
      trials.find(each => !each.mayMultiply) ??
      trials.find(each => each.isAllPartitioned) ??
      trials[0]
    )?.query
    return fallback ?? (hasUnknownKey ? await withOpaqueTableFirst(query, estimate, context) : undefined)
  },
}

/** Ordered by the number of large tables, then of small ones, whose filters shrink the result. */
function candidatesOf(
  query: Select,
  estimate: PartitioningEstimate,
  context: SelectRuleContext,
): Candidate[] {
  const { large } = estimate
  const candidates = selectsIn(query).flatMap((holder, index): Candidate[] => {
    const reordered = groupsOf(holder, estimate, context.analysis).map(tables => ({
      index,
      large: tables.filter(each => large.includes(each)).length,
      find: (copy: Select) => joinedFirst(copy, tables, context),
    }))
    const written = joinsOf(holder.from_table).map((join, at) => ({
      index,
      large: readBy(join, large).length,
      find: (copy: Select) => joinsOf(copy.from_table)[at]!,
    }))
    const lateral = joinsOf(holder.from_table).flatMap((join, at) => {
      const first = joinsAfterComma(join).at(-1)?.left
      if (first === undefined) return []
      const find = (copy: Select): Promise<From> => commaFirst(copy, joinsOf(copy.from_table)[at]!, context)
      return [{ index, large: readBy([join.left, first], large).length, find }]
    })
    return [...reordered, ...written, ...lateral]
  })
  // A subtree with no large table changes no partitioning, and one with all of them is the same join.
  return candidates
    .filter(each => each.large > 0 && each.large < large.length)
    .sort((a, b) => b.large - a.large)
}

/**
 * Sets of tables that could be joined first: those that share the chosen key, and each broadcast table with a large
 * neighbour. Each set takes along the small tables that are joined to it.
 */
function groupsOf(
  { from_table: from }: Select,
  { partitioned, broadcast, large }: PartitioningEstimate,
  analysis: QueryAnalysis,
): TableOccurrence[][] {
  const { graph } = analysis
  const tables = readBy(from, analysis.occurrences)
  const small = tables.filter(each => !large.includes(each))
  // A neighbour of a broadcast table may join the set on a low-cardinality key, and multiply its rows.
  const safe = small.filter(each => !broadcast.some(other => graph.neighboursOf(each).includes(other)))
  const withNeighbours = (
    seeds: readonly TableOccurrence[],
    allowed: readonly TableOccurrence[],
  ): TableOccurrence[] => {
    const reached = graph.reachedFrom(seeds, table => table !== undefined && allowed.includes(table))
    return tables.filter(each => reached.has(each))
  }
  const joinGroup = tables.filter(each => partitioned.includes(each))
  const partners = tables
    .filter(each => broadcast.includes(each))
    .flatMap(each => {
      const others = tables.filter(table => large.includes(table) && graph.neighboursOf(each).includes(table))
      return others.map(other => withNeighbours([each, other], safe))
    })
  return [withNeighbours(joinGroup, safe), withNeighbours(joinGroup, small), ...partners]
}

/** Mutates the tree, so that the candidate runs first. @throws NotDistributable */
async function tryCandidate(
  query: Select,
  { index, find }: Candidate,
  { broadcast, large }: PartitioningEstimate,
  context: SelectRuleContext,
): Promise<Trial> {
  const holder = selectsIn(query)[index]!
  dropStarOfExists(holder, query, context)
  const part = await find(holder)
  const keyed = readBy(part, context.analysis.occurrences).filter(each =>
    context.analysis.graph.isKeyed(each),
  )
  const inner = await stageSubtree(holder, part, context, {
    moves: each => readBy(each, broadcast).length === 0,
  })
  // A derived table brings the tables of its subqueries along.
  if (readBy(inner, large).length === large.length) throw new NotDistributable('it would be the same join')
  // These throw if the subtree is correlated, or if the rest has lost a column.
  await context.binder.describe(inner)
  await context.binder.describe(query)
  const analysis = new QueryAnalysis(inner, context)
  const inside = analysis.occurrences.filter(({ name }) => keyed.some(each => each.name === name))
  const reached = analysis.graph.reachedFrom(inside.slice(0, 1))
  if (!inside.every(each => reached.has(each))) throw new NotDistributable('it would be a cross product')
  const mayMultiply = readBy(inner, large).some(({ name }) => {
    const links = analysis.links.filter(
      ({ from, to }) => to.occurrence.name === name && large.some(each => each.name === from.occurrence.name),
    )
    return links.length > 0 && links.every(({ from, to }) => hasLowCardinality(from) && hasLowCardinality(to))
  })
  return {
    query,
    mayMultiply,
    isAllPartitioned: ((await estimatePartitioning(analysis, context))?.broadcast.length ?? 0) === 0,
  }
}

function hasLowCardinality(term: Term): boolean {
  const { relation } = term.occurrence
  // Only the footers of Parquet files give the size of a column.
  if (!isOrigin(term) || relation.kind !== 'stored' || relation.columnFractions === undefined) return false
  const rows = relation.splits.reduce((sum, split) => sum + (split.rows ?? 0), 0)
  return bytesOf(relation, [term.column]) < LOW_CARDINALITY_BYTES * rows
}

/** Materializes a derived table that hides the origin of a key, as `unnest` does. The key is then a plain column. */
async function withOpaqueTableFirst(
  query: Select,
  { large }: PartitioningEstimate,
  { binder, catalog, analysis, functions }: SelectRuleContext,
): Promise<Select | undefined> {
  for (const holder of selectsIn(query)) {
    for (const leaf of leavesOf(holder.from_table)) {
      if (leaf.type !== 'SUBQUERY') continue
      const count = readBy(leaf, large).length
      const separatesLargeTables = count > 0 && count < large.length
      if (!separatesLargeTables) continue
      const { node } = leaf.subquery
      // A derived table that does more than filter and project runs first without this rule, if it can.
      if (node.type !== 'SELECT_NODE' || !functions.isLinear(node)) continue
      if (!analysis.isOpaque(node)) continue
      const { from_table: source } = node
      // It may be the rule's own output.
      if (source.type === 'BASE_TABLE' && catalog.results.has(source.table_name)) continue
      // This throws if it is lateral, and so cannot run alone.
      await binder.describe(node)
      replaceNode(leaf, fenced(node, leaf.alias || catalog.freshName('j'), leaf.column_name_alias))
      return query
    }
  }
  return undefined
}
