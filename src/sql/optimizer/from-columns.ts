import { folded } from '../duckdb/sql-text.ts'
import type { PlannerContext } from '../planner/planner-context.ts'
import { callQualifiers, column, leavesOf, nameParts, select, signature, star } from '../parser/nodes.ts'
import {
  copied,
  expressionsIn,
  ownExpressions,
  type Expression,
  type ExpressionOf,
  type From,
  type Join,
  type Select,
} from '../parser/tree.ts'
import { NotDistributable } from '../parser/not-distributable.ts'
import { named, qualified } from './trees.ts'

/** A column in the expansion of `*`. */
export interface FromColumn {
  name: string
  /** The FROM item that supplies the value. Undefined if a FULL join coalesces two. */
  leaf: From | undefined
  /** Whether USING has merged the column. */
  isMerged: boolean
}

/** The joins of a join tree, in pre-order. */
export function joinsOf(from: From): Join[] {
  return from.type === 'JOIN' ? [from, ...joinsOf(from.left), ...joinsOf(from.right)] : []
}

/** The ancestors of a node in the join tree. */
export function joinsAbove(part: From, from: From): Join[] {
  return joinsOf(from).filter(join => [join.left, join.right].some(side => isWithin(part, side)))
}

export function isWithin(part: From, from: From): boolean {
  return [...joinsOf(from), ...leavesOf(from)].includes(part)
}

/** Whether an expression may name a column of the join's USING. */
export function namesUsing(expression: Expression | null, { using_columns: using }: Join): boolean {
  const names = expressionsIn(expression).map(each =>
    folded(nameParts(each)[0] ?? callQualifiers(each)[0] ?? ''),
  )
  return using.some(name => names.includes(folded(name)))
}

/**
 * Whether a name could resolve differently inside a join subtree and in WHERE, where a USING column of a sibling join
 * takes precedence. NATURAL joins must have been converted to USING.
 */
export function isMergedBeside(expression: Expression | null, part: From, from: From): boolean {
  return joinsOf(from).some(
    join => !isWithin(join, part) && !isWithin(part, join) && namesUsing(expression, join),
  )
}

/** The items of FROM that the rest of a query can name, which excludes the right side of a semi or anti join. */
export function visibleLeavesOf(from: From): From[] {
  if (from.type !== 'JOIN') return leavesOf(from)
  return [...visibleLeavesOf(from.left), ...(isSemi(from) ? [] : visibleLeavesOf(from.right))]
}

function isSemi({ join_type: type }: Join): boolean {
  return type === 'SEMI' || type === 'ANTI'
}

/** The names of the columns in one FROM. */
export class FromColumns {
  readonly #names: ReadonlyMap<From, readonly string[]>

  private constructor(names: ReadonlyMap<From, readonly string[]>) {
    this.#names = names
  }

  /** Mutates the tree: each leaf gets an alias, and NATURAL becomes USING. @throws NotDistributable */
  static async of(from: From, { binder, catalog }: PlannerContext): Promise<FromColumns> {
    const leaves = leavesOf(from)
    for (const leaf of leaves) leaf.alias ||= catalog.freshName('f')
    if (new Set(leaves.map(({ alias }) => folded(alias))).size < leaves.length)
      throw new NotDistributable('two of its tables have one alias')
    const names = new Map<From, string[]>()
    for (const leaf of leaves) {
      const isPlain = leaf.type === 'BASE_TABLE' && leaf.column_name_alias.length === 0
      const columns =
        (isPlain ? catalog.relations.get(leaf.table_name)?.columns : undefined) ??
        (await binder.describe(select([star()], leaf)).catch((error: unknown) => {
          if (!(error instanceof NotDistributable)) throw error
          // A lateral item binds only within the whole FROM.
          return binder.describe(select([{ ...star(), relation_name: leaf.alias }], from))
        }))
      names.set(
        leaf,
        columns.map(({ name }) => name),
      )
    }
    const known = new FromColumns(names)
    for (const join of joinsOf(from).toReversed()) {
      if (join.ref_type !== 'NATURAL') continue
      const common = known.starOf(join.left).filter(({ name }) => known.find(join.right, name) !== undefined)
      Object.assign(join, { ref_type: 'REGULAR', using_columns: common.map(({ name }) => name) })
    }
    return known
  }

  namesOf(leaf: From): readonly string[] {
    return this.#names.get(leaf) ?? []
  }

  /** Expands `*` over a join subtree. */
  starOf(from: From): FromColumn[] {
    if (from.type !== 'JOIN') return this.namesOf(from).map(name => ({ name, leaf: from, isMerged: false }))
    const left = this.starOf(from.left)
    if (isSemi(from)) return left
    const right = this.starOf(from.right)
    for (const name of from.using_columns) {
      const kept = meantBy(name, left)
      const dropped = meantBy(name, right)
      if (kept === undefined || dropped === undefined)
        throw new NotDistributable(`${name} of USING may mean two things`)
      right.splice(right.indexOf(dropped), 1)
      kept.leaf =
        from.join_type === 'FULL' ? undefined : from.join_type === 'RIGHT' ? dropped.leaf : kept.leaf
      kept.isMerged = true
    }
    return [...left, ...right]
  }

  /** Resolves an unqualified name in a join subtree. Undefined if it is unknown or ambiguous. */
  find(from: From, name: string): FromColumn | undefined {
    return meantBy(name, this.starOf(from))
  }
}

function meantBy(name: string, columns: readonly FromColumn[]): FromColumn | undefined {
  const all = columns.filter(each => folded(each.name) === folded(name))
  const [only, other] = all.some(each => each.isMerged) ? all.filter(each => each.isMerged) : all
  return other === undefined ? only : undefined
}

/** A copy whose select list names each column. @throws NotDistributable for COLUMNS, RENAME, `#1` and the like */
export async function withoutStars(query: Select, planning: PlannerContext): Promise<Select> {
  const copy = copied(query)
  await expandStars(copy, planning)
  return copy
}

/** As `withoutStars`, but mutates the tree. */
export async function expandStars(query: Select, planning: PlannerContext): Promise<void> {
  const { from_table: from } = query
  const items: Expression[] = []
  for (const item of query.select_list) {
    if (item.class !== 'STAR') {
      items.push(item)
      continue
    }
    const expanded = expansionOf(item, from, await FromColumns.of(from, planning))
    const wanted = await planning.binder.describe(select([item], from))
    if (signature(await planning.binder.describe(select(expanded, from))) !== signature(wanted))
      throw new NotDistributable('DuckDB expands its * to other columns')
    items.push(...expanded)
  }
  query.select_list = items
  const rest = [items, from, query.where_clause, query.group_expressions, query.having, query.qualify]
  const parts = ownExpressions([rest, query.modifiers])
  if (parts.some(each => each.class === 'POSITIONAL_REFERENCE'))
    throw new NotDistributable('a rewrite would move the column that #1 names by its position')
  // ORDER BY ALL is parsed as a star too, but has no pattern.
  const hasColumns =
    ownExpressions(rest).some(each => each.class === 'STAR') ||
    parts.some(each => each.class === 'STAR' && each.expr)
  if (hasColumns) throw new NotDistributable('a rewrite would change the columns that COLUMNS matches')
}

function expansionOf(item: ExpressionOf<'STAR'>, from: From, columns: FromColumns): Expression[] {
  const { relation_name: alias, exclude_list: excluded, replace_list: replaced } = item
  const source = alias === '' ? from : leavesOf(from).find(leaf => folded(leaf.alias) === folded(alias))
  if (source === undefined) throw new NotDistributable('its * expands a struct, not a table')
  if (item.columns || item.alias !== '' || item.rename_list.length > 0)
    throw new NotDistributable('its * has COLUMNS, RENAME or an alias, which only DuckDB expands')
  return columns.starOf(source).flatMap(({ name, leaf, isMerged }) => {
    const isThisColumn = (other: string): boolean => folded(other) === folded(name)
    const tables = item.qualified_exclude_list.filter(each => isThisColumn(each.column))
    if (isMerged && tables.length > 0) throw new NotDistributable('it excludes one side of a USING column')
    if (excluded.some(isThisColumn) || tables.some(each => folded(each.table) === folded(leaf!.alias)))
      return []
    const replacement = replaced.find(({ key }) => isThisColumn(key))
    if (replacement !== undefined) return [named(copied(replacement.value), replacement.key)]
    return [isMerged ? column(name) : qualified(leaf!.alias, name)]
  })
}
