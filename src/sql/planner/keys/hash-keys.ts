import { folded, identifier } from '../../duckdb/sql-text.ts'
import type { Column } from '../../../rdd/plan/fragment.ts'
import { keyText, keyType } from '../steps/step.ts'
import type { Binder } from '../../parser/binder.ts'
import { ownExpressions } from '../../parser/tree.ts'
import { withFallback } from '../../parser/unproven.ts'
import type { JoinLink } from '../facts.ts'
import { comparedType, typeOf } from './key-types.ts'
import { isOrigin, type TableOccurrence, type Term } from '../scope.ts'

/** One side of an equality, as SQL over its table. */
export interface HashKey {
  occurrence: TableOccurrence
  /** Values that the query finds equal have the same hash of this. It never fails. */
  text: string
  /** For people. */
  title: string
  /** Absent if it is computed. */
  column?: Column
  /** False for the rows whose key is NULL. Absent if the table is known to have none. */
  isPresent?: string
}

/** A table, and the keys that it is hashed by. */
export interface KeyedTable {
  occurrence: TableOccurrence
  keys: HashKey[]
  /** Keys whose NULL matches nothing, in rows that then do not matter. */
  dropped: HashKey[]
  /** Keys whose NULL matches nothing, in rows that the result keeps: any task may have them. */
  unmatched: HashKey[]
}

/** Tables that can be hashed alike. The first one drives, and the others need only their rows with its keys. */
export type CoPartitionGroup = readonly KeyedTable[]

interface KeyLink {
  from: HashKey
  to: HashKey
  isNullSafe: boolean
}

/** The key by which each table follows one key of the driving table, and whether that passes an equality that NULL fails. */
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
      const keyed = await withFallback(
        () => keyLinkOf(link, binder),
        () => undefined,
      )
      if (keyed !== undefined) known.push(keyed)
    }
    return new HashKeys(known)
  }

  /**
   * Each follower of a table proposes all the keys that it follows, and the family is whoever follows all of these.
   * @param outranks Whether a follower may set the keys for its family.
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
      const own = followed(table)
      const others = tables.filter(other => own.every(key => followers.get(key)!.has(other)))
      const joinGroup = this.#groupOf(driving, own, others, followers)
      // In events → users (tenant, user) → teams (tenant, team), all three follow the tenant alone. It may have one value.
      const isPartial = this.#widthOf([driving, ...tables.slice(0, at)], table) > own.length
      return { joinGroup, isGood: !isPartial && outranks(table, joinGroup) }
    })
    const good = proposals.filter(({ isGood }) => isGood)
    return (good.length > 0 ? good : proposals).map(({ joinGroup }) => joinGroup)
  }

  /** Taking the links as the equalities of FULL joins: their two tables, each. */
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
      const own = keys.map(key => followers.get(key)!.get(occurrence)!)
      const strict = own.filter(({ isStrict }) => isStrict)
      return {
        occurrence,
        keys: own.map(({ key }) => key),
        dropped: strict.map(({ key }) => key),
        unmatched: [],
      }
    })
    return [{ occurrence: driving, keys, dropped, unmatched }, ...members]
  }

  /** Breadth first. A chain goes on only through keys with the same text. */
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

/** @throws Unproven */
async function keyLinkOf({ from, to, isNullSafe }: JoinLink, binder: Binder): Promise<KeyLink | undefined> {
  const [a, b] = [await typeOf(from, binder), await typeOf(to, binder)]
  const type = await comparedType(a, b, binder)
  if (type === undefined) return undefined
  const keys = { from: await keyOf(from, a, type, binder), to: await keyOf(to, b, type, binder) }
  // Where one side has no NULL, those of the other side match nothing.
  return {
    ...keys,
    isNullSafe: isNullSafe && keys.from.isPresent !== undefined && keys.to.isPresent !== undefined,
  }
}

/** @throws Unproven */
async function keyOf(term: Term, own: string, compared: string, binder: Binder): Promise<HashKey> {
  const { occurrence } = term
  const casts = [...new Set([own, compared, keyType(compared)])].slice(1).map(type => `::${type}`)
  if (isOrigin(term)) {
    const { column } = term
    const name = identifier(column.name)
    const isWidened = keyType(own) === keyType(compared)
    return {
      occurrence,
      column,
      title: column.name,
      text: isWidened ? keyText(column) : nullOnError(name + casts.join(''), name),
      ...(mayBeNull(occurrence, column) && { isPresent: `${name} IS NOT NULL` }),
    }
  }
  const title = await binder.printExpression(term.own)
  const [some] = ownExpressions(term.own).flatMap(each => each.column_names ?? [])
  const text = nullOnError(`(${title})${casts.join('')}`, identifier(some!))
  await binder.describe((await binder.parse(`SELECT hash(${text}) FROM ${occurrence.name}`))!)
  // A row whose key fails stays, so that the join still raises the error.
  return {
    occurrence,
    title,
    text,
    isPresent: `${nullOnError(`(${title}) IS NULL`, identifier(some!))} IS NOT TRUE`,
  }
}

/**
 * NULL where the key fails, for the query may never compute it for that row. Outside CASE, DuckDB pulls repeated parts of an
 * expression out of TRY.
 */
export function nullOnError(text: string, column: string): string {
  return `CASE WHEN ${column} IS NULL THEN TRY(${text}) ELSE TRY(${text}) END`
}

function mayBeNull({ relation }: TableOccurrence, { name }: Column): boolean {
  return relation.kind !== 'stored' || !relation.pieces.every(piece => piece.bounds?.has(folded(name)))
}
