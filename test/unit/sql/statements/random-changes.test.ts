import { expect, test } from 'vitest'
import { Dice } from '../../../support/sql/dice.ts'
import { Duck } from '../../../support/sql/duckdb.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import { runs } from '../../../support/test-mode.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** Random sequences of statements must leave the same table, and report the same counts, as in one DuckDB. */

const SEEDS = Array.from({ length: runs(1, 8) }, (_, seed) => seed + 1)
const STEPS = runs(4, 25)

class Statements {
  readonly #dice: Dice

  constructor(dice: Dice) {
    this.#dice = dice
  }

  /** Rows with distinct ids, so that at most one of them matches a row of the table. */
  rows(): string {
    const dice = this.#dice
    const ids = dice.shuffled([...Array(12).keys()]).slice(0, dice.between(1, 8))
    const rows = ids.map(
      id => `(${id}, ${dice.chance(0.15) ? 'null::int' : dice.between(0, 5)}, ${this.#text()})`,
    )
    return `(values ${rows.join(', ')}) s(id, n, p)`
  }

  next(): string {
    const dice = this.#dice
    const where = (...tables: string[]): string => dice.maybe(0.9, () => `where ${this.condition(...tables)}`)
    return dice.rule(
      () => `insert into t from ${this.rows()}`,
      () => `update t set ${this.#assignments('t')} ${where('t')}`,
      () => `update t set n = (select count(*) from t u where u.id < t.id) ${where('t')}`,
      () => `update t set ${this.#assignments('s')} from ${this.rows()} where t.id = s.id`,
      () => `delete from t ${where('t')}`,
      () => `delete from t where t.id ${dice.one('in', 'not in')} (select u.n from t u ${where('u')})`,
      () => `delete from t using ${this.rows()} where t.n = s.n and ${this.condition('t', 's')}`,
      () => (dice.chance(0.2) ? 'truncate t' : `insert into t from ${this.rows()}`),
      ...Array.from({ length: 4 }, () => () => this.#merge()),
    )
  }

  condition(...tables: string[]): string {
    const dice = this.#dice
    const table = dice.one(...tables)
    return dice.rule(
      () => `${table}.id ${dice.one('=', '<', '>=', '<>')} ${dice.between(0, 11)}`,
      () => `${table}.n ${dice.one('=', '>', 'is distinct from')} ${this.#number(dice.one(...tables))}`,
      () => `${table}.p = ${this.#text()}`,
      () => `${table}.${dice.one('n', 'p')} is ${dice.one('null', 'not null')}`,
      () => `(${this.condition(...tables)} ${dice.one('and', 'or', 'and not')} ${this.condition(...tables)})`,
    )
  }

  #merge(): string {
    const dice = this.#dice
    const change = (...tables: string[]): string =>
      dice.one('delete', 'do nothing', ...tables.map(table => `update set ${this.#assignments(table)}`))
    const insert = (): string => dice.one('insert *', `insert (p, id) values (${this.#text()}, s.id)`)
    // Only the last clause of a kind may lack a condition.
    const clauses = (kind: string, tables: string[], action: () => string, least = 0): string[] =>
      dice.several(least, 2, action).map((each, at, { length }) => {
        const hasCondition = at < length - 1 || dice.chance(0.5)
        return `when ${kind} ${hasCondition ? `and ${this.condition(...tables)}` : ''} then ${each}`
      })
    const all = [
      ...clauses('matched', ['t', 's'], () => change('t', 's', 's')),
      ...(dice.chance(0.4) ? clauses('not matched by source', ['t'], () => change('t')) : []),
    ]
    all.push(...clauses('not matched', ['s'], insert, all.length === 0 ? 1 : 0))
    const on = `t.id = s.id ${dice.maybe(0.3, () => `and ${this.condition('t', 's')}`)}`
    return `merge into t using ${this.rows()} on ${on} ${all.join(' ')}`
  }

  #assignments(table: string): string {
    const dice = this.#dice
    const all = [
      `n = ${this.#number(table)}`,
      `p = ${dice.one(this.#text(), `${table}.p`)}`,
      `id = (${table}.id + 5) % 12`,
    ]
    return dice.shuffled(all).slice(0, dice.between(1, 3)).join(', ')
  }

  #number(table: string): string {
    return this.#dice.one('2', 'null', `${table}.id`, `${table}.n + 1`)
  }

  #text(): string {
    return this.#dice.one(`'a'`, `'b'`, `'c/d'`, 'null::text')
  }
}

test.each(SEEDS)(
  'seed %i',
  async seed => {
    const dice = new Dice(seed)
    const statements = new Statements(dice)
    await using duck = await Duck.open()
    const mesh = createLocal({ onWarning: () => undefined })
    const create = 'create table t (id int not null, n int, p text)'
    const fill = `insert into t from ${statements.rows()}; insert into t from ${statements.rows()}`
    await duck.query(`${create}; ${fill}`)
    await mesh.execute(`${create} ${seed % 2 === 0 ? 'partitioned by (p)' : ''}; ${fill}`)
    for (let step = 0; step < STEPS; step++) {
      let statement = statements.next()
      if (dice.chance(0.1)) {
        const replaceWhere = statements.condition('t').replaceAll('t.', '')
        const query = `from ${statements.rows()} where ${replaceWhere}`
        statement = `delete from t where ${replaceWhere}; insert into t ${query}`
        await duck.query(statement)
        await mesh.sql(query).saveAsTable('t', { mode: 'overwrite', replaceWhere })
      } else {
        const [{ Count: count } = {}] = await duck.query(statement)
        const { rowCount } = await mesh.execute(statement, { tuning: dice.one({}, ...Object.values(WAYS)) })
        expect(rowCount, statement).toBe(Number(count))
      }
      const all = 'from t order by all'
      expect(await mesh.sql(all).collect(), statement).toEqual(await duck.query(all))
    }
  },
  120_000,
)
