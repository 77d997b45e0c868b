import { afterAll, expect, test } from 'vitest'
import { seededRandom } from '../../../../src/base/random.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { runs } from '../../../support/seeds.ts'

/** Saves random results both to the table of a loop, which checks them, and to a twin, which does not. */

const mesh = createLocal({ onWarning() {}, workers: async () => new Map([['here', 2]]) })
afterAll(() => mesh[Symbol.asyncDispose]())

const ROWS = 6
const NUMBERS = [1, 300, -2.5, 0.125, 2 ** 40, 1e300, NaN, 7n, 2n ** 70n, '12', '0.5', true]
const TIMES = ['2026-01-02', '2026-01-02T03:04:05Z', '2026-01-02 03:04:05+02:00', new Date(0), new Date(5)]
const LISTS = [[], [1, 2], [0.5], ['a'], [1, 'a'], [null], new Float32Array([1]), '[3]']
const OBJECTS = [{}, { a: 1 }, { a: null }, { a: 'x' }, { a: 1, b: [2] }, '{"a": 2}', new Map([['a', 1]])]
const ANY = [null, undefined, '', 'high', new Uint8Array(2), ...NUMBERS, ...TIMES, ...LISTS, ...OBJECTS]
/** Each type with the values that are close to it. The empty one stands for a table that does not exist. */
const TYPES = [
  ...['tinyint', 'bigint not null', 'float', 'double', 'decimal(6,2)', 'boolean'].map(type => [
    type,
    NUMBERS,
  ]),
  ...['date', 'timestamp', 'timestamptz'].map(type => [type, TIMES]),
  ...['int[]', 'text[]'].map(type => [type, LISTS]),
  ...['struct(a int)', 'map(text, int)'].map(type => [type, OBJECTS]),
  ...['text', 'blob', '', ''].map(type => [type, ANY]),
] as [string, unknown[]][]

test.each(Array.from({ length: runs(20, 400) }, (_, seed) => seed))(
  'a save keeps a right result, or stores all rows but those that it counts as odd (seed %i)',
  async seed => {
    const random = seededRandom(seed)
    const pick = <T>(values: readonly T[]): T => values[Math.floor(random.next() * values.length)]!
    const [type, close] = pick(TYPES)
    const pool = [pick(close), pick(close), pick(random.next() < 0.5 ? close : ANY)].slice(
      0,
      pick([1, 2, 3, 3]),
    )
    const values = Array.from({ length: ROWS }, () => pick(pool))
    const options = { mode: 'append', nested: random.next() < 0.5, mergeSchema: random.next() < 0.3 } as const
    mesh.files.clear()
    if (type !== '')
      for (const name of ['t', 'twin', ...values.map((_, id) => `alone${id}`)])
        await mesh.execute(`create table ${name} (id int, v ${type})`)
    const source = mesh.parallelize(values.map((_, id) => ({ id })))
    const errors: (Error | undefined)[] = []
    for await (const { rows } of mesh.newRows(source, { key: 'id', missingIn: 't' })) {
      const results = rows.mapAsync(async ({ id }) => ({ id, v: values[id] }))
      for (const name of ['twin', 't'])
        errors.push(
          await results.saveAsTable(name, options).then(
            () => undefined,
            error => error,
          ),
        )
      break
    }
    const read = (name: string) =>
      mesh.sql(`select *, typeof(v) from ${name} order by id`, { asText: true }).collect()
    const [ofTwin, ofLoop] = errors
    if (ofTwin === undefined && ofLoop === undefined)
      return expect(await read('t')).toEqual(await read('twin'))
    if (ofTwin === undefined) {
      // The loop differs only where the twin has let its first value change another one.
      for (const [id, v] of values.entries())
        await mesh.parallelize([{ id, v }]).saveAsTable(`alone${id}`, options)
      const alone = await Promise.all(values.map((_, id) => read(`alone${id}`)))
      const texts = (rows: Record<string, unknown>[]) => rows.map(row => row.v)
      expect(texts(await read('twin'))).not.toEqual(texts(alone.flat()))
    }
    const oddCount =
      ofLoop === undefined ? 0 : Number(/^newRows\(\): (\d+) results? do/.exec(ofLoop.message)?.[1])
    expect(oddCount, ofLoop?.message).not.toBeNaN()
    if (oddCount < ROWS) expect((await read('t')).length).toBe(ROWS - oddCount)
  },
)
