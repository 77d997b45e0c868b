import { readFile } from 'node:fs/promises'
import { gzipSync } from 'node:zlib'
import { beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { exchangePairs } from '../../../../src/sql/execution/output/written-files.ts'
import { Duck } from '../../../support/sql/duckdb.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** What the tasks of each step read, and the warnings about it. */

const TUNING = { wholeBytes: 2 ** 14, broadcastBytes: 2 ** 15, mergeRows: 100, parts: 4, ranges: false }
const ROWS = 16_384
/** All but one of 16 events have the same `hot`. */
const HOT_ROWS = (15 / 16) * ROWS

const warnings: string[] = []
const mesh = createLocal({ onWarning: text => warnings.push(text) })

beforeAll(async () => {
  await using duck = await Duck.open()
  const tables = {
    events: `select id, if(id % 16 = 0, 1, 0) as hot, id % 10 as shop, md5(id::varchar) as note from range(${ROWS}) r(id)`,
    visits: `select id, md5((-id)::varchar) as page from range(4096) r(id)`,
    shops: `select id as shop, 'town ' || id as town from range(10) r(id)`,
  }
  for (const [name, sql] of Object.entries(tables)) {
    const file = duck.newPath('.parquet')
    await duck.query(`copy (${sql}) to '${file}' (row_group_size 2048)`)
    mesh.files.write(`/${name}`, await readFile(file))
    mesh.registerTable(name, `/${name}`)
  }
  const lines = (await duck.query(`select note from (${tables.events})`)).map(
    ({ note }) => `${String(note)}\n`,
  )
  mesh.files.write('/notes.csv.gz', gzipSync(`note\n${lines.join('')}`))
})
beforeEach(() => void warnings.splice(0))

const stepsOf = (sql: string, tuning = {}) =>
  mesh.sql(sql, { tuning: { ...TUNING, ...tuning } }).steps({ analyze: true })

const STAR = 'select town, max(note) from events join shops using (shop) group by town'
const UNEQUAL = 'select count(*) from events, visits where note < page and events.id % 2048 = 0'
const SKEWED = 'select hot, list(note) from events group by hot'

describe('the largest task of a step (fullestTask)', () => {
  test('is counted from the row groups of a scan, with broadcast tables listed separately', async () => {
    const [scan, merge] = await stepsOf(STAR)
    expect(scan).toMatchObject({
      fullestTask: { rows: ROWS / 4 },
      inputs: [
        { tables: ['/events'], isBroadcast: false, rows: ROWS, fullestTask: { rows: ROWS / 4 } },
        { tables: ['/shops'], isBroadcast: true, rows: 10 },
      ],
    })
    expect(merge).toMatchObject({
      fullestTask: { rows: 40 },
      inputs: [{ tables: ['/events', '/shops'], isBroadcast: false }],
    })
  })

  test('appears in explain() only with analyze', async () => {
    const table = mesh.sql(STAR, { tuning: TUNING })
    expect(await table.explain()).not.toContain('fullest')
    const lines = (await table.explain({ analyze: true })).split('\n')
    // Operators are indented further.
    expect(lines.filter(line => !line.startsWith('    '))).toEqual([
      expect.stringMatching(/^1\. \[.*] in place/),
      '   fullest task: 4,096 of 16,384 rows (25%); broadcast: 10 rows, 1 KiB from /shops',
      '2. [aggregate] merge (1 task): groups',
      expect.stringMatching(/^ {3}fullest task: 40 rows, \d+ KiB$/),
    ])
  })

  test('includes all rows of a hot key after a shuffle', async () => {
    const last = (await stepsOf(SKEWED)).at(-1)!
    expect(last).toMatchObject({ how: 'by key', inputs: [{ rows: ROWS }] })
    expect([HOT_ROWS, ROWS]).toContain(last.fullestTask!.rows)
  })

  test('includes its share of map outputs that were too small to partition', async () => {
    // Only the first task has enough rows for buckets. Each row is a group of its own.
    const sql = 'select note, count(*) from events where id < 4096 or id % 512 = 0 group by 1'
    const table = mesh.sql(sql, { tuning: TUNING })
    const sizes = (await table.glom().collect()).map(rows => rows.length)
    expect((await table.steps({ analyze: true })).at(-1)).toMatchObject({
      how: 'by key',
      inputs: [{ rows: 4096 + 24 }],
      fullestTask: { rows: Math.max(...sizes) },
    })
  })

  test('is measured in bytes for text files', async () => {
    const text = await mesh.sql(`from '/notes.csv.gz'`).explain({ analyze: true })
    expect(text).toMatch(/\n {3}fullest task: \d+ KiB\n/)
  })

  test('is left out of the sizes for a stored plan that does not count its buckets', () => {
    const pairs = [...exchangePairs({ rows: 0, files: [], filled: [] }, 1)]
    expect(pairs).toStrictEqual([[1, { rows: 0, bytes: 0, filled: [] }]])
  })
})

describe('the warning about overloaded tasks', () => {
  test.for([
    [
      'a broadcast',
      UNEQUAL,
      /sends each of 4 tasks 4,096 rows, \d+ KiB from \/visits in the step "in place: .*no equi-join/,
    ],
    [
      'a query that runs in one task',
      'select max(note collate nocase) from events',
      /sends a single task 16,384 rows, \d+ KiB from \/events, because it has COLLATE$/,
    ],
    [
      'a merge',
      'select list(note) from events',
      /a single task 16,384 rows.* from \/events in the step "merge: groups", because its aggregates/,
    ],
    ['a frequent key', SKEWED, /one of 4 tasks [\d,]+ of 16,384 rows .* from \/events .*the same key$/],
    [
      'a file that cannot be split',
      `select max(note) from '/notes.csv.gz'`,
      /a single task \d+ KiB from \/notes.csv.gz .*compressed text file/,
    ],
  ] as const)('names the table and the cause of %s', async ([, sql, expected]) => {
    await stepsOf(sql)
    expect(warnings).toEqual([expect.stringMatching(expected)])
  })

  test('is issued once by an action, and not by explain()', async () => {
    const table = mesh.sql(SKEWED, { tuning: TUNING })
    await table.explain()
    expect(warnings).toEqual([])
    await table.count()
    await table.count()
    expect(warnings).toHaveLength(1)
  })

  test.for([
    ['a star join', STAR, {}],
    ['an even shuffle', 'select max(note || page) from events join visits using (id)', {}],
    ['a small LIMIT', 'from events limit 3', {}],
    ['a merge that mergeRows allows', 'select note, count(*) from events group by 1', { mergeRows: ROWS }],
    ['a broadcast to two tasks', UNEQUAL, { parts: 2, broadcastBytes: 2 ** 16 }],
    ['one task', SKEWED, { parts: 1 }],
    ['an infinite threshold', SKEWED, { broadcastBytes: Infinity }],
  ] as const)('is not given for %s', async ([, sql, tuning]) => {
    await stepsOf(sql, tuning)
    expect(warnings).toEqual([])
  })
})

test('a small result is not broadcast to filter a table that has fewer rows than the result', async () => {
  const sql = 'select max(page) from (select shop from events offset 0) e join visits v on v.id = e.shop'
  expect((await stepsOf(sql)).filter(({ what }) => what.includes('only keys of'))).toEqual([])
})
