import type { Dice } from './dice.ts'
import { VALUES, type Kind } from './nasty-tables.ts'

export interface Expression {
  sql: string
  kind: Kind
}

const NUMBERS: readonly Kind[] = ['small', 'long', 'double', 'decimal']

/** Random expressions over the given columns. No result depends on row order or on the sign of a zero. */
export class RandomExpressions {
  readonly #dice: Dice
  readonly #columns: readonly Expression[]

  constructor(dice: Dice, columns: readonly Expression[]) {
    this.#dice = dice
    this.#columns = columns
  }

  /** A column of one of these kinds, or a constant where there is none. */
  column(...kinds: readonly Kind[]): Expression {
    const fitting = this.#columns.filter(({ kind }) => kinds.length === 0 || kinds.includes(kind))
    return fitting.length > 0
      ? this.#dice.one(...fitting)
      : { sql: `coalesce(${this.constant(kinds[0]!)})`, kind: kinds[0]! }
  }

  constant(kind: Kind): string {
    return this.#dice.one(...VALUES[kind])
  }

  value(...kinds: readonly Kind[]): Expression {
    const { sql, kind } = this.column(...kinds)
    if (this.#dice.chance(0.75)) return { sql, kind }
    const computed = {
      small: `${sql} % 2`,
      long: `${sql}::hugeint + 1`,
      double: `${sql} * 2`,
      decimal: `${sql} + 0.125`,
      text: `lower(${sql})`,
      date: `${sql} + 1`,
      flag: `not ${sql}`,
    }
    const text = this.#dice.rule(
      () => `(${computed[kind]})`,
      () => `coalesce(${sql}, ${this.constant(kind)})`,
      () => `case when ${this.condition()} then ${sql} end`,
    )
    return { sql: text, kind }
  }

  comparison(): string {
    return this.#dice.one('=', '<>', '<', '<=', '>', '>=', 'is distinct from', 'is not distinct from')
  }

  condition(): string {
    const dice = this.#dice
    const { sql, kind } = this.value()
    return dice.rule(
      () => `${sql} ${this.comparison()} ${this.constant(kind)}`,
      () => `${sql} ${this.comparison()} ${this.column(kind).sql}`,
      () => {
        const other = this.column(kind).sql
        return `(${dice.one('', 'not ')}(${sql} = ${other} or (${sql} is null and ${other} is null)))`
      },
      () => `${sql} is ${dice.one('null', 'not null')}`,
      () => `${sql} ${dice.one('in', 'not in')} (${this.constant(kind)}, ${this.constant(kind)})`,
      () =>
        `(${this.condition()} or ${this.condition()}${dice.maybe(0.3, () => ` and ${this.condition()}`)})`,
    )
  }

  aggregate(): Expression {
    const dice = this.#dice
    const distinct = dice.maybe(0.2, () => 'distinct ')
    const call = (name: string, { sql, kind }: Expression): Expression => ({
      sql: `${name}(${distinct}${sql})`,
      kind,
    })
    const text = this.column('text').sql
    const { sql, kind } = dice.rule<Expression>(
      () => ({ sql: 'count(*)', kind: 'small' }),
      () => ({ ...call('count', this.value()), kind: 'small' }),
      () => call('sum', this.value(...NUMBERS)),
      () => call(dice.one('min', 'max'), this.value()),
      () =>
        dice.rule<Expression>(
          () => call(dice.one('bit_and', 'bit_or', 'bit_xor'), this.value('small', 'long')),
          () => call(dice.one('bool_and', 'bool_or'), { sql: this.condition(), kind: 'flag' }),
          () => ({ sql: `count_if(${this.condition()})`, kind: 'small' }),
          () => ({ ...call('median', this.value('small')), kind: 'double' }),
          () => ({ sql: `string_agg(${text}, '|' order by ${text})`, kind: 'text' }),
        ),
    )
    return { sql: sql + this.#filter(), kind }
  }

  /** An aggregate whose last digits depend on row order. Queries must not compare, group or sort by it. */
  roughAggregate(): Expression {
    const dice = this.#dice
    const small = (): string => this.value('small').sql
    const sql = dice.rule(
      () => `avg(${dice.maybe(0.2, () => 'distinct ')}${this.value(...NUMBERS).sql})`,
      () => `${dice.one('stddev', 'stddev_pop', 'var_samp', 'var_pop')}(${small()})`,
      () =>
        `${dice.one('corr', 'covar_pop', 'covar_samp', 'regr_slope', 'regr_count')}(${small()}, ${small()})`,
    )
    return { sql: sql + this.#filter(), kind: 'double' }
  }

  /** A window function that gives tied rows the same value, so that its result is deterministic. */
  window(): Expression {
    const dice = this.#dice
    const partition = dice.maybe(
      0.85,
      () => `partition by ${dice.several(1, 2, () => this.value().sql).join(', ')}`,
    )
    const order = dice.maybe(0.7, () => ` order by ${this.value().sql}${dice.one('', ' desc')}`)
    const number = this.value(...NUMBERS)
    const { sql, kind } = dice.one<Expression>(
      { sql: dice.one('rank()', 'dense_rank()', 'count(*)'), kind: 'small' },
      { sql: `${dice.one('sum', 'max')}(${number.sql})`, kind: number.kind },
    )
    return { sql: `${sql} over (${partition}${order})`, kind }
  }

  #filter(): string {
    return this.#dice.maybe(0.15, () => ` filter (where ${this.condition()})`)
  }
}
