import type { DataType, TypedColumn } from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import { keyText, keyType } from '../steps/step.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { ownExpressions } from '../../parser/tree.ts'
import { ifDistributable } from '../../parser/not-distributable.ts'
import { nameParts } from '../../parser/nodes.ts'
import type { JoinLink } from '../query-analysis.ts'
import { comparedType, typeOf } from './key-types.ts'
import { isOrigin, type TableOccurrence, type Term } from '../scope.ts'
import { forTry } from '../../parser/rewrites/for-try.ts'

/**
 * Finds the keys by which the tables of a join can be shuffled together.
 *
 *   FROM a JOIN b ON a.x = b.y JOIN c ON b.y = c.code    (x is an INTEGER, y a BIGINT, and code a VARCHAR)
 *
 *   a by x::BIGINT, b by y::BIGINT, and c by TRY(code::BIGINT)
 *
 * Here a is the driving table, whose rows may be divided in any way. b and c follow it: a task needs only those of their
 * rows that match its own.
 */

/** One side of an equality, as SQL over its table. */
export interface HashKey {
  occurrence: TableOccurrence
  /** The expression to hash. Values that compare equal hash equally, and it never raises an error. */
  text: string
  /** Shown by `explain()`. */
  title: string
  /** Absent if it is computed. */
  column?: TypedColumn
  /** False for the rows whose key is NULL. Absent if the table is known to have none. */
  isPresent?: string
}

/** A table, and the keys that it is hashed by. */
export interface KeyedTable {
  occurrence: TableOccurrence
  keys: HashKey[]
  /** Rows with a NULL in these keys match nothing, and can be dropped. */
  dropped: HashKey[]
  /** Rows with a NULL in these keys match nothing but are preserved, so they may go to any task. */
  unmatched: HashKey[]
}

/** Tables that can be co-partitioned by hash. The first is the driving table, and the others follow its keys. */
export type CoPartitionGroup = readonly KeyedTable[]

interface KeyLink {
  from: HashKey
  to: HashKey
  isNullSafe: boolean
}

/** Each table's counterpart of one driving key. `isStrict`: the path to it has a null-rejecting equality. */
type Followers = Map<TableOccurrence, { key: HashKey; isStrict: boolean }>

/** The equalities of a query by which its tables can be hashed. */
export class HashKeys {
  readonly #links: readonly KeyLink[]

  private constructor(links: readonly KeyLink[]) {
    this.#links = links
  }

  /** Leaves out the links whose sides have no certain common type. */
  static async of(links: readonly JoinLink[], binder: Binder): Promise<HashKeys> {
    const known: KeyLink[] = []
    for (const link of links) {
      const keyed = await ifDistributable(() => keyLinkOf(link, binder))
      if (keyed !== undefined) known.push(keyed)
    }
    return new HashKeys(known)
  }

  /**
   * Each follower of the driving table proposes the keys that it joins on. Its group is all tables that join on these.
   * @param outranks Whether a follower may choose the keys of its group.
   */
  groupsOf(
    driving: TableOccurrence,
    outranks: (follower: TableOccurrence, joinGroup: CoPartitionGroup) => boolean,
  ): CoPartitionGroup[] {
    const leaving = this.#links.filter(({ from }) => from.occurrence === driving)
    const keys = [...new Map(leaving.map(({ from }) => [from.text, from])).values()]
    const followers = new Map(keys.map(key => [key, this.#followersOf(key)]))
    const followed = (table: TableOccurrence): HashKey[] => keys.filter(key => followers.get(key)!.has(table))
    const tables = [...new Set([...followers.values()].flatMap(each => [...each.keys()]))].sort(
      (a, b) => followed(b).length - followed(a).length,
    )
    const proposals = tables.map((table, at) => {
      const proposed = followed(table)
      const others = tables.filter(other => proposed.every(key => followers.get(key)!.has(other)))
      const joinGroup = this.#groupOf(driving, proposed, others, followers)
      // In events → users (tenant, user) → teams (tenant, team), only the tenant is common, and it may have one value.
      const isPartial = this.#widthOf([driving, ...tables.slice(0, at)], table) > proposed.length
      return { joinGroup, isGood: !isPartial && outranks(table, joinGroup) }
    })
    const good = proposals.filter(({ isGood }) => isGood)
    return (good.length > 0 ? good : proposals).map(({ joinGroup }) => joinGroup)
  }

  /** Treats the links as FULL join conditions, and returns one group per pair of tables. */
  pairs(): CoPartitionGroup[] {
    const byTables = Map.groupBy(
      this.#links,
      ({ from, to }) => `${from.occurrence.name} ${to.occurrence.name}`,
    )
    return [...byTables.values()].map(links =>
      (['from', 'to'] as const).map(side => ({
        occurrence: links[0]![side].occurrence,
        keys: links.map(link => link[side]),
        dropped: [],
        unmatched: links.filter(link => !link.isNullSafe).map(link => link[side]),
      })),
    )
  }

  #groupOf(
    driving: TableOccurrence,
    keys: HashKey[],
    others: readonly TableOccurrence[],
    followers: ReadonlyMap<HashKey, Followers>,
  ): CoPartitionGroup {
    const dropped = keys.filter(key => this.#links.some(link => !link.isNullSafe && isSameKey(link.to, key)))
    const unmatched = keys.filter(
      key => !dropped.includes(key) && others.every(other => followers.get(key)!.get(other)!.isStrict),
    )
    const members = others.map((occurrence): KeyedTable => {
      const counterparts = keys.map(key => followers.get(key)!.get(occurrence)!)
      const strict = counterparts.filter(({ isStrict }) => isStrict)
      return {
        occurrence,
        keys: counterparts.map(({ key }) => key),
        dropped: strict.map(({ key }) => key),
        unmatched: [],
      }
    })
    return [{ occurrence: driving, keys, dropped, unmatched }, ...members]
  }

  /** A breadth-first search, which continues only through identical key expressions. */
  #followersOf(key: HashKey): Followers {
    const found: Followers = new Map([[key.occurrence, { key, isStrict: false }]])
    for (const member of found.values()) {
      for (const { from, to, isNullSafe } of this.#links)
        if (isSameKey(from, member.key) && !found.has(to.occurrence))
          found.set(to.occurrence, { key: to, isStrict: member.isStrict || !isNullSafe })
    }
    found.delete(key.occurrence)
    return found
  }

  /** How many keys of a table join it directly to any of some others. */
  #widthOf(others: readonly TableOccurrence[], table: TableOccurrence): number {
    const links = this.#links.filter(
      ({ from, to }) => others.includes(from.occurrence) && to.occurrence === table,
    )
    return new Set(links.map(({ to }) => to.text)).size
  }
}

function isSameKey(a: HashKey, b: HashKey): boolean {
  return a.occurrence === b.occurrence && a.text === b.text
}

/** @throws NotDistributable */
async function keyLinkOf({ from, to, isNullSafe }: JoinLink, binder: Binder): Promise<KeyLink | undefined> {
  const a = await typeOf(from, binder)
  const b = await typeOf(to, binder)
  const type = await comparedType(a, b, binder)
  if (type === undefined) return undefined
  const keys = { from: await hashKeyOf(from, a, type, binder), to: await hashKeyOf(to, b, type, binder) }
  // Where one side has no NULL, those of the other side match nothing.
  return {
    ...keys,
    isNullSafe: isNullSafe && keys.from.isPresent !== undefined && keys.to.isPresent !== undefined,
  }
}

/** The key of a table that is hashed alone, and so in the term's own type. @throws NotDistributable */
export async function soleKeyOf(term: Term, binder: Binder): Promise<HashKey> {
  const type = await typeOf(term, binder)
  return await hashKeyOf(term, type, type, binder)
}

/** @throws NotDistributable */
async function hashKeyOf(
  term: Term,
  termType: DataType,
  compared: DataType,
  binder: Binder,
): Promise<HashKey> {
  const { occurrence } = term
  const casts = [...new Set([termType, compared, keyType(compared)].map(sqlName))]
    .slice(1)
    .map(type => `::${type}`)
  if (isOrigin(term)) {
    const { column } = term
    const name = identifier(column.name)
    const isWidened = isSameType(keyType(termType), keyType(compared))
    return {
      occurrence,
      column,
      title: column.name,
      text: isWidened ? keyText(column) : nullOnError(name + casts.join(''), name),
      ...(mayBeNull(occurrence, column) && { isPresent: `${name} IS NOT NULL` }),
    }
  }
  const title = await binder.printExpression(term.overTable)
  const tried = await binder.printExpression(forTry(term.overTable, binder))
  const [anyColumn] = ownExpressions(term.overTable).flatMap(nameParts)
  const text = nullOnError(`(${tried})${casts.join('')}`, identifier(anyColumn!))
  // TRY refuses some expressions, and this then throws.
  await binder.describe((await binder.parse(`SELECT hash(${text}) FROM ${occurrence.name}`))!)
  // A row whose key fails stays, so that the join still raises the error.
  return {
    occurrence,
    title,
    text,
    isPresent: `${nullOnError(`(${tried}) IS NULL`, identifier(anyColumn!))} IS NOT TRUE`,
  }
}

/**
 * Yields NULL if the key expression fails, since the query may never evaluate it for that row. The CASE stops DuckDB's
 * common subexpression elimination from hoisting parts out of TRY.
 */
export function nullOnError(text: string, column: string): string {
  return `CASE WHEN ${column} IS NULL THEN TRY(${text}) ELSE TRY(${text}) END`
}

function mayBeNull({ relation }: TableOccurrence, { name }: TypedColumn): boolean {
  // A table without splits may stand for a result that has yet to be computed.
  if (relation.kind !== 'stored' || relation.splits.length === 0) return true
  // Only columns without NULLs have bounds.
  return !relation.splits.every(split => split.bounds?.get(folded(name)) !== undefined)
}
