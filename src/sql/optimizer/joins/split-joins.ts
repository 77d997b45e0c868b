/**
 * Large tables that are joined on different keys.
 *
 *   SELECT country, topic FROM events JOIN users USING (user_id) JOIN pages USING (page_id)
 *
 *   SELECT country, topic
 *   FROM (SELECT country, page_id FROM events JOIN users USING (user_id) OFFSET 0) JOIN pages USING (page_id)
 *
 * One SELECT is partitioned by one key, so a part of FROM runs first. Outer joins keep their order, and so do joins with USING.
 * Other inner joins are reordered, so that the part has the tables of one key. Further keys split the result again.
 */
import { Facts } from '../../planner/facts.ts'
import { isOrigin, type Occurrence, type Term } from '../../planner/scope.ts'
import { bytesOf } from '../../planner/steps/relation.ts'
import { become, copied, type From, type Select } from '../../parser/tree.ts'
import { Unproven, unlessUnproven } from '../../parser/unproven.ts'
import { joinsOf, leavesOf } from '../from-columns.ts'
import type { Rewrite, SettledContext } from '../rewrite.ts'
import { dropStarOfExists, selectsIn, stage } from '../staging.ts'
import { fenced } from '../trees.ts'
import { commaFirst, joinedFirst, joinsAfterComma } from './join-order.ts'
import { outlookOf, readBy, type Outlook } from './outlook.ts'

/** A part of FROM that may run first. It is found again in a copy of the query, which may be changed for it. */
interface Candidate {
  /** Among the SELECTs of the query. */
  index: number
  /** The large tables in it. */
  large: number
  find: (holder: Select) => From | Promise<From>
}

interface Trial {
  query: Select
  isAllCut: boolean
  /** It joins large tables by keys with few values, where the rest of the query may have a better key for them. */
  mayMultiply: boolean
}

/** A column that Parquet stores in less than this for each row is taken to have few values. */
const FEW_VALUES_BYTES = 0.75

export const splitJoins: Rewrite = {
  name: 'split-joins',
  stage: 'settled',
  async apply(query, context) {
    const { graph } = context.facts
    const outlook = await outlookOf(context.facts, context)
    if (outlook === undefined || outlook.uncut.length === 0) return undefined
    const hasUnknownKey = outlook.large.some(each => graph.neighboursOf(each).includes(undefined))
    if (!hasUnknownKey && !outlook.uncut.some(each => graph.isKeyed(each))) return undefined
    const trials: Trial[] = []
    for (const candidate of candidatesOf(query, outlook, context)) {
      const trial = await unlessUnproven(
        () => tried(copied(query), candidate, outlook, context),
        () => undefined,
      )
      if (trial === undefined) continue
      if (trial.isAllCut && !trial.mayMultiply) return trial.query
      trials.push(trial)
    }
    const fallback = (
      trials.find(each => !each.mayMultiply) ??
      trials.find(each => each.isAllCut) ??
      trials[0]
    )?.query
    return fallback ?? (hasUnknownKey ? await withOpaqueTableFirst(query, outlook, context) : undefined)
  },
}

/** Those with most large tables come first, and among them those with most small ones, whose filters shrink the result. */
function candidatesOf(query: Select, outlook: Outlook, context: SettledContext): Candidate[] {
  const { large } = outlook
  const candidates = selectsIn(query).flatMap((holder, index): Candidate[] => {
    const reordered = groupsOf(holder, outlook, context.facts).map(tables => ({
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
  return candidates
    .filter(each => each.large > 0 && each.large < large.length)
    .sort((a, b) => b.large - a.large)
}

/** Tables of a FROM that one key cuts, with the small ones around them: first without those that an uncut table joins, too. */
function groupsOf(
  { from_table: from }: Select,
  { cut, uncut, large }: Outlook,
  facts: Facts,
): Occurrence[][] {
  const { graph } = facts
  const own = readBy(from, facts.occurrences)
  const small = own.filter(each => !large.includes(each))
  // Such a table may be joined to the group by a key of few values, and multiply its rows.
  const inner = small.filter(each => !uncut.some(other => graph.neighboursOf(each).includes(other)))
  const around = (seeds: readonly Occurrence[], allowed: readonly Occurrence[]): Occurrence[] => {
    const reached = graph.reachedFrom(seeds, table => table !== undefined && allowed.includes(table))
    return own.filter(each => reached.has(each))
  }
  const family = own.filter(each => cut.includes(each))
  const partners = own
    .filter(each => uncut.includes(each))
    .flatMap(each => {
      const others = own.filter(table => large.includes(table) && graph.neighboursOf(each).includes(table))
      return others.map(other => around([each, other], inner))
    })
  return [around(family, inner), around(family, small), ...partners]
}

/** @throws Unproven */
async function tried(
  query: Select,
  { index, find }: Candidate,
  { uncut, large }: Outlook,
  context: SettledContext,
): Promise<Trial> {
  const holder = selectsIn(query)[index]!
  dropStarOfExists(holder, query, context)
  const part = await find(holder)
  const keyed = readBy(part, context.facts.occurrences).filter(each => context.facts.graph.isKeyed(each))
  const inner = await stage(holder, part, context, { moves: each => readBy(each, uncut).length === 0 })
  // A derived table brings the tables of its subqueries along.
  if (readBy(inner, large).length === large.length) throw new Unproven('it would be the same join')
  await context.binder.describe(inner)
  await context.binder.describe(query)
  const facts = new Facts(inner, context)
  const inside = facts.occurrences.filter(({ name }) => keyed.some(each => each.name === name))
  const reached = facts.graph.reachedFrom(inside.slice(0, 1))
  if (!inside.every(each => reached.has(each))) throw new Unproven('it would be a cross product')
  const mayMultiply = readBy(inner, large).some(({ name }) => {
    const links = facts.links.filter(
      ({ from, to }) => to.occurrence.name === name && large.some(each => each.name === from.occurrence.name),
    )
    return links.length > 0 && links.every(({ from, to }) => hasFewValues(from) && hasFewValues(to))
  })
  return { query, mayMultiply, isAllCut: ((await outlookOf(facts, context))?.uncut.length ?? 0) === 0 }
}

function hasFewValues(term: Term): boolean {
  const { relation } = term.occurrence
  if (!isOrigin(term) || relation.kind !== 'stored' || relation.shares === undefined) return false
  const rows = relation.pieces.reduce((sum, piece) => sum + (piece.rows ?? 0), 0)
  return bytesOf(relation, [term.column]) < FEW_VALUES_BYTES * rows
}

/** A derived table may hide where a key comes from, as with `unnest`. Once it has run, the key is a column. */
async function withOpaqueTableFirst(
  query: Select,
  { large }: Outlook,
  { binder, catalog, facts, functions }: SettledContext,
): Promise<Select | undefined> {
  for (const holder of selectsIn(query)) {
    for (const leaf of leavesOf(holder.from_table)) {
      const count = readBy(leaf, large).length
      if (leaf.type !== 'SUBQUERY' || count === 0 || count === large.length) continue
      const { node } = leaf.subquery
      if (node.type !== 'SELECT_NODE' || !functions.isLinear(node) || !facts.isOpaque(node)) continue
      const { from_table: source } = node
      if (source.type === 'BASE_TABLE' && catalog.results.has(source.table_name)) continue
      await binder.describe(node)
      become(leaf, fenced(node, leaf.alias || catalog.freshName('j'), leaf.column_name_alias))
      return query
    }
  }
  return undefined
}
