import { expect } from 'vitest'
import { Dice } from './dice.ts'
import { Duck } from './duckdb.ts'
import { WAYS } from './ways.ts'

class Statements {
  /** The number of columns added to the initial three. */
  addedColumns = 0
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
      () => `insert into t by name from ${this.rows()}`,
      () => `update t set ${this.#assignments('t')} ${where('t')}`,
      () => `update t set n = (select count(*) from t u where u.id < t.id) ${where('t')}`,
      () => `update t set ${this.#assignments('s')} from ${this.rows()} where t.id = s.id`,
      () => `delete from t ${where('t')}`,
      () => `delete from t where t.id ${dice.one('in', 'not in')} (select u.n from t u ${where('u')})`,
      () => `delete from t using ${this.rows()} where t.n = s.n and ${this.condition('t', 's')}`,
      () => (dice.chance(0.2) ? 'truncate t' : `insert into t by name from ${this.rows()}`),
      ...Array.from({ length: 4 }, () => () => this.#merge()),
    )
  }

  condition(...tables: string[]): string {
    const dice = this.#dice
    const table = dice.one(...tables)
    return dice.rule(
      () => `${table}.id ${dice.one('=', '<', '>=', '<>')} ${dice.between(0, 11)}`,
      () => `${table}.n ${dice.one('=', '>', 'is distinct from')} ${this.#number(dice.one(...tables))}`,
      () => `not (${table}.n = ${table}.id or (${table}.n is null and ${table}.id is null))`,
      () => `${table}.p = ${this.#text()}`,
      () => `${table}.${dice.one('n', 'p')} is ${dice.one('null', 'not null')}`,
      () => `(${this.condition(...tables)} ${dice.one('and', 'or', 'and not')} ${this.condition(...tables)})`,
    )
  }

  #merge(): string {
    const dice = this.#dice
    const change = (...tables: string[]): string =>
      dice.one('delete', 'do nothing', ...tables.map(table => `update set ${this.#assignments(table)}`))
    const insert = (): string =>
      dice.one(
        this.addedColumns > 0 ? 'insert by name' : 'insert *',
        `insert (p, id) values (${this.#text()}, s.id)`,
      )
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
      ...(this.addedColumns > 0 ? [`c${dice.between(1, this.addedColumns)} = ${this.#number(table)}`] : []),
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

/**
 * Runs random statements on a new table `t`, both in Shoal and in standalone DuckDB. After each statement, the tables
 * and the affected row counts must be equal.
 * @returns the rows of each version since the last VACUUM
 */
export async function compareRandomChanges(
  mesh,
  seed: number,
  steps: number,
  { properties = '', onCommit = async (_version: number): Promise<void> => {} } = {},
): Promise<Map<number, object[]>> {
  const dice = new Dice(seed)
  const statements = new Statements(dice)
  const versions = new Map<number, object[]>()
  // The version after each step. Its length does not depend on whether OPTIMIZE has found work.
  const history: number[] = []
  await using duck = await Duck.open()
  await duck.query('pragma disable_optimizer')

  // Each step runs on both sides, and returns the table's version.
  const change = async (statement = statements.next()): Promise<number> => {
    // Without its optimizer, DuckDB has an internal error in some MERGEs with BY SOURCE.
    if (statement.includes('by source'))
      await duck.query(
        `pragma enable_optimizer; set disabled_optimizers = 'expression_rewriter,statistics_propagation'`,
      )
    const [{ Count: count = 0 } = {}] = await duck.query(statement)
    await duck.query('pragma disable_optimizer')
    const tuning = dice.one({}, ...Object.values(WAYS))
    const { rowCount = 0, version } = await mesh.execute(statement, { tuning })
    expect(rowCount, statement).toBe(Number(count))
    return version
  }
  const replace = async (): Promise<number> => {
    const replaceWhere = statements.condition('t').replaceAll('t.', '')
    const query = `from ${statements.rows()} where ${replaceWhere}`
    await duck.query(`delete from t where ${replaceWhere}; insert into t by name ${query}`)
    return (await mesh.sql(query).saveAsTable('t', { mode: 'overwrite', replaceWhere })).version
  }
  const addColumn = (): Promise<number> =>
    change(`alter table t add column c${++statements.addedColumns} int`)
  const optimize = async (): Promise<number> => (await mesh.execute('optimize t')).version
  const restore = async (): Promise<number> => {
    const version = dice.one(...history)
    await duck.query(`create or replace table t as from version_${version}`)
    statements.addedColumns = (await duck.query('describe t')).length - 3
    return (await mesh.execute(`restore table t to version as of ${version}`)).version
  }
  const vacuum = async (): Promise<number> => {
    const latest = Math.max(...versions.keys())
    versions.clear()
    history.length = 0
    await mesh.execute('vacuum t retain 0 hours')
    return latest
  }

  const create = 'create table t (id int not null, n int, p text)'
  const fill = `insert into t from ${statements.rows()}; insert into t from ${statements.rows()}`
  await duck.query(`${create}; ${fill}`)
  let { version } = await mesh.execute(
    `${create} ${seed % 2 === 0 ? 'partitioned by (p)' : ''} ${properties}; ${fill}`,
  )
  for (let step = 0; ; step++) {
    const rows = await duck.query('from t order by all')
    expect(await mesh.sql('from t order by all').collect(), `after step ${step}`).toEqual(rows)
    await duck.query(`create or replace table version_${version} as from t`)
    if (history.length > 0 && !versions.has(version)) await onCommit(version)
    history.push(version)
    versions.set(version, rows)
    if (step === steps) return versions
    version = await (
      dice.chance(0.7) ? change : dice.one(replace, replace, addColumn, optimize, restore, vacuum)
    )()
  }
}
