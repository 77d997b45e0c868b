import { expect } from 'vitest'
import { udf } from '../../../src/sql/index.ts'
import { Dice } from './dice.ts'
import { WAYS } from './ways.ts'

/** Answers differently on each call. Like a udf that reads the clock through a package, it does not seem volatile. */
export const coin = udf('BOOLEAN', _id => Reflect.get(Math, 'random')() < 0.5)

const ROWS = 300

interface Row {
  id: number
  /** The statement that has written it last. */
  step: number
  /** The row of that statement's source which has written it. */
  origin: number | null
}

interface VolatileStatement {
  sql: string
  /** The ids of the rows that it may update or delete. */
  mayChange: (id: number) => boolean
  /** Each row of the source must update a row or be inserted. */
  writesSource?: boolean
  /** No row of the table may stay as it is. */
  changesAll?: boolean
}

function conditionOn(dice: Dice, table: string): string {
  const call = `coin(${table}.id)`
  return dice.one(call, call, `(${call} or ${table}.id % 7 = 0)`, `not ${call}`, 'random() < 0.5')
}

/** Half of the ids of a source are in the table, unless they have been deleted. Inserted rows get ids of their own. */
function statementOf(dice: Dice, step: number, source: readonly number[]): VolatileStatement {
  const from = `(select unnest([${source.join(', ')}]) as id) s`
  const inSource = (id: number): boolean => source.includes(id)
  const maybeAnd = (table: string): string => dice.maybe(0.5, () => `and ${conditionOn(dice, table)}`)
  const update = `update set step = ${step}, origin = s.id`
  const insert = `insert values (s.id + ${10 * ROWS * step}, ${step}, s.id)`
  const age = `update set step = ${step}, origin = null`
  const clauses = (kind: string, table: string, ...actions: string[]): string =>
    [
      ...dice.several(
        0,
        2,
        () => `when ${kind} and ${conditionOn(dice, table)} then ${dice.one(...actions)}`,
      ),
      `when ${kind} then ${actions[0]}`,
    ].join(' ')
  const merge = `merge into t using ${from} on t.id = s.id ${maybeAnd('s')}`
  const statements: VolatileStatement[] = [
    {
      sql: `update t set step = ${step}, origin = null where ${conditionOn(dice, 't')}`,
      mayChange: () => true,
    },
    { sql: `delete from t where id % 3 = 0 and ${conditionOn(dice, 't')}`, mayChange: id => id % 3 === 0 },
    {
      sql: `update t set step = ${step}, origin = s.id from ${from} where t.id = s.id and ${conditionOn(dice, 't')}`,
      mayChange: inSource,
    },
    {
      sql: `delete from t using ${from} where t.id = s.id and ${conditionOn(dice, 's')}`,
      mayChange: inSource,
    },
    {
      sql: `${merge} ${clauses('matched', 't', update)} ${clauses('not matched', 's', insert)}`,
      mayChange: inSource,
      writesSource: true,
    },
    {
      sql: `${merge} ${clauses('matched', 's', update, 'delete')} ${clauses('not matched by source', 't', age, 'delete')}`,
      mayChange: () => true,
      changesAll: true,
    },
    {
      sql: `${merge} ${clauses('matched', 't', 'do nothing', 'delete', update)} ${clauses('not matched', 's', insert, 'do nothing')}`,
      mayChange: inSource,
    },
  ]
  return statements[step % statements.length]!
}

/** Runs random statements with volatile conditions on a new table `t`, and checks what must hold whatever they answer. */
export async function checkVolatileChanges(
  mesh,
  seed: number,
  steps: number,
  properties = '',
): Promise<void> {
  const dice = new Dice(seed)
  const read = (): Promise<Row[]> => mesh.sql('from t', { integers: 'number' }).collect()
  await mesh.execute(`create or replace table t (id bigint, step int, origin bigint) ${properties};
    insert into t select i, 0, null from range(0, ${ROWS}, 2) r(i); insert into t select i, 0, null from range(1, ${ROWS}, 2) r(i)`)
  let rows = await read()
  for (let step = seed; step < seed + steps; step++) {
    const source = dice.shuffled([...Array(2 * ROWS).keys()]).slice(0, ROWS / 2)
    const { sql, mayChange, writesSource, changesAll } = statementOf(dice, step, source)
    const tuning = dice.one({}, ...Object.values(WAYS))
    const { rowCounts } = await mesh.execute(sql, { tuning, functions: { coin } })
    const before = new Map(rows.map(row => [row.id, row]))
    rows = await read()
    const ids = new Set(rows.map(({ id }) => id))
    expect(ids.size, sql).toBe(rows.length)

    const { written = [], kept = [] } = Object.groupBy(rows, row => (row.step === step ? 'written' : 'kept'))
    const updated = written.map(({ id }) => id).filter(id => before.has(id))
    const deleted = [...before.keys()].filter(id => !ids.has(id))
    const inserted = written.length - updated.length
    expect(rowCounts, sql).toEqual({ updated: updated.length, deleted: deleted.length, inserted })
    expect(kept, sql).toEqual(changesAll ? [] : kept.map(({ id }) => before.get(id)))
    expect([...updated, ...deleted].every(mayChange), sql).toBe(true)
    const origins = written.flatMap(({ origin }) => origin ?? [])
    expect(new Set(origins).size, sql).toBe(origins.length)
    if (writesSource) expect(new Set(origins), sql).toEqual(new Set(source))
  }
}
