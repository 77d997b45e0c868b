import { Dice } from './dice.ts'
import { emptied, SCHEMAS } from './nasty-tables.ts'
import { RandomExpressions, type Expression } from './random-expressions.ts'

/** A table, a FROM clause or a query, with its output columns. */
interface Relation {
  sql: string
  columns: Expression[]
}

/** Existing column names that are also used as aliases, to test shadowing. */
const TAKEN_NAMES = ['id', 'k', 'x', 's', 'n', 'm', 'big', 'd']

/** A random SELECT with a deterministic result, over the tables of nasty-tables.ts. DuckDB rejects a few of them. */
export function randomSelect(seed: number): { sql: string; isOrdered: boolean } {
  return new Grammar(new Dice(seed)).statement()
}

class Grammar {
  readonly #dice: Dice
  readonly #tables = new Map<string, Expression[]>(
    Object.entries(SCHEMAS).map(([name, columns]) => [name, columns.map(([sql, kind]) => ({ sql, kind }))]),
  )
  #aliases = 0
  /** The remaining budget of nested queries. It is small, because short statements are easier to debug. */
  #innerLeft: number

  constructor(dice: Dice) {
    this.#dice = dice
    this.#innerLeft = dice.one(0, 1, 1, 2, 3)
  }

  statement(): { sql: string; isOrdered: boolean } {
    const dice = this.#dice
    const named = this.#nests(0.2) ? this.#with() : ''
    if (dice.chance(0.12)) return { sql: named + this.#groups({ isRough: true }).sql, isOrdered: false }
    const isOrdered = dice.chance(0.4)
    return { sql: named + this.#query(isOrdered).sql, isOrdered }
  }

  #nests(share: number): boolean {
    return this.#dice.chance(share) && this.#innerLeft-- > 0
  }

  #with(): string {
    const { sql, columns } = this.#query()
    const name = this.#dice.one('w', 'u')
    this.#tables.set(name, columns)
    return `with ${name} as (${sql}) `
  }

  #query(isOrdered = this.#dice.chance(0.15)): Relation {
    const dice = this.#dice
    const query: Relation & { hidden?: string } = this.#nests(0.12)
      ? this.#setOperation()
      : dice.rule(
          () => this.#rows(),
          () => this.#groups(),
        )
    if (!isOrdered) return query
    // Sort by all columns, so that tied rows are identical.
    const keys = dice.shuffled(query.columns.map(({ sql }, at) => dice.one(sql, String(at + 1))))
    if (query.hidden !== undefined && dice.chance(0.4)) keys.unshift(query.hidden)
    const order = (dice.chance(0.1) ? ['all'] : keys).map(
      key => key + dice.one('', '', ' desc', ' nulls first', ' desc nulls first'),
    )
    const limit =
      dice.maybe(0.6, () => ` limit ${dice.between(0, 9)}`) +
      dice.maybe(0.2, () => ` offset ${dice.between(1, 3)}`)
    return { ...query, sql: `${query.sql} order by ${order.join(', ')}${limit}` }
  }

  #setOperation(): Relation {
    const left = this.#query()
    const { sql, over } = this.#source()
    const list = left.columns.map(({ kind }) => over.value(kind).sql).join(', ')
    const operator = this.#dice.one('union', 'union', 'except', 'intersect') + this.#dice.one('', ' all')
    return { columns: left.columns, sql: `(${left.sql}) ${operator} (select ${list} ${sql})` }
  }

  #rows(): Relation & { hidden?: string } {
    const dice = this.#dice
    if (dice.chance(0.08)) {
      const { sql, columns } = this.#table()
      return {
        sql: `select * from ${sql} where ${this.#over(columns).condition()}`,
        columns: columns.map(bare),
      }
    }
    const { sql, over, columns } = this.#source()
    const values = dice.several(1, 3, () => over.value())
    if (dice.chance(0.25)) values.push(...dice.several(1, 2, () => over.window()))
    if (this.#nests(0.15)) values.push(this.#scalar(columns))
    const rest = sql + dice.maybe(0.08, () => ` qualify ${over.window().sql} <= 2`)
    return dice.chance(0.2)
      ? this.#select('select distinct', values, rest)
      : { ...this.#select('select', values, rest), hidden: over.value().sql }
  }

  #groups({ isRough = false } = {}): Relation & { hidden?: string } {
    const dice = this.#dice
    const { sql, over } = this.#source()
    const keys = dice.several(0, 2, () => over.value())
    const aggregates = dice.several(1, 2, () => over.aggregate())
    const after = this.#over([...keys, ...aggregates])
    const listed = keys.map(key => key.sql).join(', ')
    const positions = keys.map((_, at) => at + 1).join(', ')
    const by = dice.one(listed, listed, listed, positions, 'all', `${dice.one('rollup', 'cube')} (${listed})`)
    const values = [...(by === listed && dice.chance(0.2) ? [] : keys), ...aggregates]
    if (isRough) values.push(over.roughAggregate())
    if (by !== 'all' && dice.chance(0.2))
      values.push(
        dice.rule(
          () => after.value(),
          () => after.window(),
        ),
      )
    const rest =
      sql + (keys.length > 0 ? ` group by ${by}` : '') + dice.maybe(0.2, () => ` having ${after.condition()}`)
    if (!isRough && dice.chance(0.08)) return this.#select('select distinct', values, rest)
    return { ...this.#select('select', values, rest), hidden: over.aggregate().sql }
  }

  #select(verb: string, values: Expression[], rest: string): Relation {
    const taken = this.#dice.shuffled(TAKEN_NAMES)
    const columns = values.map(({ kind }, at) => ({
      sql: this.#dice.chance(0.3) ? taken[at]! : `c${at}`,
      kind,
    }))
    return {
      sql: `${verb} ${values.map(({ sql }, at) => `${sql} as ${columns[at]!.sql}`).join(', ')} ${rest}`,
      columns,
    }
  }

  /** FROM and WHERE. @param outer The columns of the enclosing query, for a correlated subquery. */
  #source(outer?: Expression[]): Relation & { over: RandomExpressions } {
    const dice = this.#dice
    const conditions: string[] = []
    let from = this.#table()
    for (let joins = outer === undefined ? dice.one(0, 0, 1, 1, 2) : dice.one(0, 0, 0, 1); joins > 0; joins--)
      from = this.#join(from)
    if (dice.chance(0.1)) {
      const other = this.#table()
      conditions.push(this.#tie(from.columns, other.columns))
      from = { sql: `${from.sql}, ${other.sql}`, columns: [...from.columns, ...other.columns] }
    }
    const { columns } = from
    const isUnique = (column: Expression): boolean =>
      columns.filter(other => isNamedAlike(column, other)).length === 1
    const over = this.#over(
      columns.map(column => (isUnique(column) && dice.chance(0.5) ? bare(column) : column)),
    )
    if (outer !== undefined && dice.chance(0.7)) conditions.push(this.#tie(outer, columns))
    if (outer !== undefined && dice.chance(0.3)) conditions.push(this.#tie(outer, columns, '<>'))
    if (dice.chance(0.4))
      conditions.push(
        outer !== undefined && dice.chance(0.3) ? this.#over(outer).condition() : over.condition(),
      )
    if (this.#nests(0.35))
      conditions.push(`(${this.#subqueryTest(columns)}${dice.maybe(0.15, () => ` or ${over.condition()}`)})`)
    return {
      sql: `from ${from.sql}${conditions.length > 0 ? ` where ${conditions.join(' and ')}` : ''}`,
      columns,
      over,
    }
  }

  #table(): Relation {
    const alias = `r${++this.#aliases}`
    const inner = this.#nests(0.25) ? this.#query() : undefined
    const [name, columns] =
      inner === undefined ? this.#dice.one(...this.#tables) : [`(${inner.sql})`, inner.columns]
    const isEmptied = columns.some(({ sql }) => sql === 'id') && this.#dice.chance(0.08)
    return {
      sql: `${isEmptied ? emptied(name) : name} ${alias}`,
      columns: columns.map(({ sql, kind }) => ({ sql: `${alias}.${sql}`, kind })),
    }
  }

  #join(left: Relation): Relation {
    const dice = this.#dice
    const isNested = dice.chance(0.08)
    const right = isNested ? this.#join(this.#table()) : this.#table()
    const type = dice.one('inner', 'inner', 'inner', 'left', 'left', 'right', 'full', 'semi', 'anti', 'cross')
    const both = [...left.columns, ...right.columns]
    const columns = type === 'semi' || type === 'anti' ? left.columns : both
    const joined = `${left.sql} ${type} join ${isNested ? `(${right.sql})` : right.sql}`
    if (type === 'cross') return { sql: joined, columns }
    const shared = right.columns.filter(one =>
      left.columns.some(other => isNamedAlike(one, other) && one.kind === other.kind),
    )
    if (shared.length > 0 && dice.chance(0.2)) {
      const key = bare(dice.one(...shared))
      return { sql: `${joined} using (${key.sql})`, columns: [...columns, key] }
    }
    const more = dice.maybe(
      0.35,
      () =>
        ` and ${dice.rule(
          () => this.#over(both).condition(),
          () => this.#tie(left.columns, right.columns),
        )}`,
    )
    return { sql: `${joined} on ${this.#tie(left.columns, right.columns)}${more}`, columns }
  }

  /** A join condition between two sets of columns, usually with this operator. */
  #tie(left: Expression[], right: Expression[], operator = '='): string {
    const dice = this.#dice
    const ids = [left, right].map(side =>
      side.filter(({ sql, kind }) => sql.endsWith('.id') && kind === 'small'),
    )
    if (dice.chance(0.3) && ids.every(side => side.length > 0))
      return ids.map(side => dice.one(...side).sql).join(dice.chance(0.8) ? ` ${operator} ` : ' < 100 + ')
    const one = this.#over(left).value(...right.map(({ kind }) => kind))
    const over = this.#over(right)
    const other =
      one.kind === 'small' && dice.chance(0.15)
        ? over.value('decimal', 'double', 'long')
        : over.value(one.kind)
    return `${one.sql} ${dice.chance(0.8) ? operator : over.comparison()} ${other.sql}`
  }

  #scalar(outer: Expression[]): Expression {
    const { sql, over } = this.#source(outer)
    const aggregate = over.aggregate()
    return { sql: `(select ${aggregate.sql} ${sql})`, kind: aggregate.kind }
  }

  #subqueryTest(outer: Expression[]): string {
    const dice = this.#dice
    const around = this.#over(outer)
    return dice.rule(
      () => `${dice.one('exists', 'not exists')} (select ${dice.one('1', '*')} ${this.#source(outer).sql})`,
      () => {
        const { sql, over } = this.#source(dice.one(outer, undefined))
        const inner = over.value()
        const groups = dice.maybe(0.2, () => ' group by 1 having count(*) > 1')
        return `${around.value(inner.kind).sql} ${dice.one('in', 'in', 'not in', '> any', '<= all')} (select ${inner.sql} ${sql}${groups})`
      },
      () => {
        const { sql, kind } = this.#scalar(outer)
        return `${around.value(kind).sql} ${around.comparison()} ${sql}`
      },
    )
  }

  #over(columns: Expression[]): RandomExpressions {
    return new RandomExpressions(this.#dice, columns)
  }
}

/** A column without the alias of its table. */
function bare({ sql, kind }: Expression): Expression {
  return { sql: sql.replace(/^r\d+\./, ''), kind }
}

function isNamedAlike(one: Expression, other: Expression): boolean {
  return bare(one).sql.toLowerCase() === bare(other).sql.toLowerCase()
}
