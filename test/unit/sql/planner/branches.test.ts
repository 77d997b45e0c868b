import { setTimeout } from 'node:timers/promises'
import { afterEach, expect, test, vi } from 'vitest'
import { LocalRunner } from '../../../../src/rdd/local/local-runner.ts'
import type { RunOptions } from '../../../../src/rdd/plan/ports/job-runner.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const tuning = { wholeBytes: 0, broadcastBytes: Infinity, parts: 2 }
const csv = new TextEncoder().encode('k,s\n1,a\n2,b\n2,c\n')
const files = { '/a/0.csv': csv, '/a/1.csv': csv, '/b/0.csv': csv, '/b/1.csv': csv }
const tables = { a: '/a', b: '/b' }
const groups = (table: string): string => `select k, count(*) as n from ${table} group by k`

const QUERIES = {
  subqueries: ['select (select max(k) from a) + (select sum(k) from b) as n', [12]],
  'derived tables': [
    `select x.n + y.n as n from (${groups('a')}) x join (${groups('b')}) y using (k) order by 1`,
    [4, 8],
  ],
  CTEs: [
    `with x as (${groups('a')}), y as (${groups('b')})
     select count(*) as n from x join y using (k) join x x2 using (k) join y y2 using (k)`,
    [2],
  ],
  'sides of a union': [`${groups('a')} union all ${groups('b')} order by n`, [2, 2, 4, 4]],
} as const

afterEach(() => vi.restoreAllMocks())

/** Calls `before` ahead of each job. @returns the fingerprints of the jobs, and how many ran at once */
function watchJobs(before: (options: RunOptions) => Promise<unknown>): {
  fingerprints: string[]
  most: number
} {
  vi.restoreAllMocks()
  const seen = { fingerprints: new Array<string>(), most: 0 }
  const run = Reflect.get(LocalRunner.prototype, 'run')
  let running = 0
  vi.spyOn(LocalRunner.prototype, 'run').mockImplementation(async function* (
    this: LocalRunner,
    plan,
    options,
  ) {
    seen.fingerprints.push(plan.nodes.at(-1)!.fingerprint)
    seen.most = Math.max(seen.most, ++running)
    try {
      await before(options)
      yield* run.call(this, plan, options)
    } finally {
      running -= 1
    }
  })
  return seen
}

function scans(table: string, { name = '' }: RunOptions): boolean {
  return name.endsWith(`partial groups of ${table}`)
}

test.for(Object.entries(QUERIES))(
  '%s overlap, and have one plan whichever ends first',
  async ([, [sql, wanted]]) => {
    await using mesh = createLocal({ files })
    const planWith = async (slow: string, fast: string): Promise<unknown> => {
      const started = Promise.withResolvers<void>()
      let hasWaited = false
      // One step at a time would wait here forever, for one of the two orders.
      const { fingerprints } = watchJobs(async options => {
        if (scans(fast, options)) started.resolve()
        if (scans(slow, options)) hasWaited = await started.promise.then(() => setTimeout(50, true))
      })
      const result = mesh.sql(sql, { tables, tuning })
      expect((await result.collect()).map(({ n }) => Number(n))).toEqual(wanted)
      expect(hasWaited).toBe(true)
      return { fingerprints: fingerprints.toSorted(), steps: await result.steps() }
    }
    expect(await planWith('a', 'b')).toEqual(await planWith('b', 'a'))
  },
)

test('a failure cancels the other branches, and is the error of the query', async () => {
  await using mesh = createLocal({ files })
  const started = Promise.withResolvers<AbortSignal>()
  watchJobs(async options => {
    if (scans('b', options)) await started.promise
    if (!scans('a', options)) return
    started.resolve(options.signal!)
    await setTimeout(60_000, undefined, { signal: options.signal })
  })
  const result = mesh.sql('select (select max(k) from a) + (select sum(s::int) from b)', { tables, tuning })
  await expect(result.collect()).rejects.toThrow(/Could not convert string/)
  expect((await started.promise).aborted).toBe(true)
})

test('only some of many subqueries run at once', async () => {
  await using mesh = createLocal({ files })
  const seen = watchJobs(() => setTimeout(20))
  const terms = Array.from({ length: 10 }, (_, at) => `(select max(k + ${at}) from a)`)
  expect(await mesh.sql(`select ${terms.join(' + ')} as n`, { tables, tuning }).collect()).toEqual([
    { n: 65n },
  ])
  expect(seen.most).toBeLessThanOrEqual(8)
})
