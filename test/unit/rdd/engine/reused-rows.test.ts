import { expect, test } from 'vitest'
import { changedAfterYield } from '../../../../src/closure/syntax/late-changes.ts'
import { reusesObjects } from '../../../../src/closure/syntax/object-reuse.ts'
import { parseProgram } from '../../../../src/closure/syntax/simple-syntax.ts'
import { createLocal } from '../../../../src/node/local/create-local.ts'
import { copyRow, encodeRows } from '../../../../src/rows/index.ts'

const local = createLocal({ onWarning() {} })
const ROWS = [1, 2, 3].map(n => ({ n, list: [n] }))

function* reuse() {
  const row = { n: 0, list: [0] }
  while (row.n < 3) {
    row.list[0] = ++row.n
    yield row
  }
}

const one = () => local.parallelize([0], 1)
const SOURCES = {
  flatMap: () => one().flatMap(reuse),
  coalesce: () => one().mapPartitions(reuse).union(local.parallelize([], 1)).coalesce(1),
  zipPartitions: () => one().zipPartitions([one()], reuse),
  map() {
    const row = {}
    return local.parallelize([1, 2, 3], 1).map(n => Object.assign(row, { n, list: [n] }))
  },
}

let saves = 0
async function saved(rows, mode) {
  const path = `/saved-${++saves}`
  await rows.saveAsObjectFile(path, { mode })
  return await local.objectFile(path).collect()
}

test.each(
  Object.entries({
    collect: rows => rows.collect(),
    take: rows => rows.take(3),
    'an object file': rows => saved(rows, 'overwrite'),
    'an append': rows => saved(rows, 'append'),
    'a cache': rows => rows.cache().collect(),
    repartition: rows => rows.repartition(2).collect(),
    sortBy: rows => rows.sortBy(row => row.n, true, 1).collect(),
    distinct: rows => rows.distinct().collect(),
    countByValue: async rows => [...(await rows.countByValue()).keys()],
    reduceByKey: rows =>
      rows
        .keyBy(row => row.n)
        .reduceByKey(row => row)
        .values()
        .collect(),
    aggregateByKey: rows =>
      rows
        .map(row => [row, 1])
        .aggregateByKey(0, Math.max, Math.max)
        .keys()
        .collect(),
    cartesian: rows => one().cartesian(rows).values().collect(),
  }),
)('%s gets each value of a reused object', async (_, read) => {
  for (const [name, source] of Object.entries(SOURCES))
    expect(
      (await read(source())).sort((a, b) => a.n - b.n),
      name,
    ).toEqual(ROWS)
})

test('a join without a shuffle gets each value of a reused object', async () => {
  const pairs = local.parallelize([[0, 0]]).partitionBy(1)
  const joined = pairs.flatMapValues(reuse).join(pairs)
  expect(await joined.values().keys().collect()).toEqual(ROWS)
})

test.each([
  'function* (n) { const row = { n }; yield row; row.n++; yield row }',
  'function* (rows) { const row = {}; for (const n of rows) { row.n = n; yield row } }',
  'function* (rows) { for (const row of rows) for (const tag of row.tags) { row.tag = tag; yield row } }',
  'function* (rows) { for (const k of rows) { const sum = sums.get(k); sum.n++; yield sum } }',
  'function* (rows) { for (const k of rows) { m.getOrInsert(k, []).push(k); yield m.get(k) } }',
  'k => { m.getOrInsertComputed(k, () => ({ n: 0 })).n++; return m }',
  'function* (end) { for (const day = new Date(0); day < end; day.setDate(day.getDate() + 1)) yield day }',
  'function* (a) { yield a; swap(a); yield a }, function swap(b) { [b[0], b[1]] = [b[1], b[0]] }',
  'rows => { const last = []; return rows.map(x => { last.push(x); return last }) }',
  'class { next() { this.row.n++; return { value: this.row } } }',
])('reuse is recognized in %s', source => {
  expect(reusesObjects(parseProgram(`[${source}]`))).toBe(true)
  expect(changedAfterYield(parseProgram(`[${source}]`))).toBeUndefined()
})

test.each([
  'row => { row.total = 1; return row }',
  'row => { errors.add(1); return (memo[row.key] ??= { row }) }',
  'row => { const out = []; row.tags.forEach(tag => out.push(tag)); return out }',
  'function* (line) { for (const word of line.split(" ").sort()) yield [word, 1] }',
  'function* (rows) { for (const row of rows) { row.total = 1; yield row } }',
  'function* (rows) { for (const x of rows) { const row = {}; for (const k of x) row[k] = 1; yield row } }',
  'function* (rows) { const seen = new Set(); for (const row of rows) { seen.add(row.id); yield row } }',
])('no row is copied for %s', source => {
  expect(reusesObjects(parseProgram(`[${source}]`))).toBe(false)
})

test.each([
  ['g', 'let g; for (const x of rows) { if (g && x) g.push(x); else { g = [x]; yield { g } } }'],
  ['g', 'let g = []; yield g; for (const x of rows) { if (x) { g = []; yield g } g.push(x) }'],
  ['g', 'for (const x of rows) { let g = m.get(x); if (!g) { m.set(x, g = []); yield [x, g] } g.push(x) }'],
  ['g', 'for (const x of rows) { if (!m.has(x)) { const g = []; m.set(x, g); yield g } m.get(x).push(x) }'],
  [
    'g',
    'for (const x of rows) { if (!m.has(x)) { const g = []; m.getOrInsert(x, g); yield g } m.get(x).push(x) }',
  ],
  ['row', 'let last; for (const row of rows) { if (last) last.next = row.id; yield row; last = row }'],
  [undefined, 'let g = []; for (const x of rows) { if (x) { yield g; g = [] } g.push(x) } yield g'],
  [undefined, 'let g; for (const x of rows) { if (x) g = []; g.push(x); yield g }'],
  [undefined, 'for (const x of rows) { const g = [x]; yield g; g.length = 0 }'],
  [undefined, 'for (const x of rows) { const g = { a: [] }; for (const y of x) g.a.push(y); yield g }'],
  [undefined, 'for (const row of rows) { if (row.ok) { yield row; continue } row.a.n++; yield row }'],
  [undefined, 'for (const row of rows) { if (row.ok) yield row; else { row.bad = true; log(row) } }'],
  [
    undefined,
    'for (const row of rows) { if (row.ok) { yield row; continue } row.n++; rest.push(row) } yield* rest',
  ],
  [undefined, 'for (const k of rows) { if (!m.has(k)) { m.set(k, { k, n: 0 }); yield k } m.get(k).n++ }'],
  [undefined, 'const g = []; for (const x of rows) g.push(x); yield g'],
])('the object that is completed after its yield is %s in %s', (variable, body) => {
  expect(changedAfterYield(parseProgram(`[function* (rows) { ${body} }]`))?.variable).toBe(variable)
})

test('a group that is filled after its yield is complete', async () => {
  function* runs(numbers) {
    let run
    for (const n of numbers) {
      if (run?.at(-1) !== n - 1) yield (run = [])
      run.push(n)
    }
  }
  async function* asyncRuns(numbers) {
    let run
    for await (const n of numbers) {
      if (run?.at(-1) !== n - 1) yield (run = [])
      run.push(n)
    }
  }
  await using mesh = createLocal({ onWarning: text => expect.unreachable(text) })
  const numbers = mesh.parallelize([1, 2, 5], 1)
  const whole = [[1, 2], [5]]
  for (const groups of [
    numbers.mapPartitions(runs),
    numbers.mapPartitions(asyncRuns),
    numbers.mapPartitions(rows => runs(rows)).sortBy(() => 0, true, 1),
    numbers.mapPartitions(rows => [...runs(rows)]),
    numbers.glom().flatMap(runs),
    numbers.glom().flatMapAsync(asyncRuns, { retries: 1 }),
  ])
    expect(await groups.collect()).toEqual(whole)
  const lengths = numbers.mapPartitions(runs).map(run => run.length)
  expect(await lengths.collect()).toEqual([2, 1])
})

test('a row that is wiped or reused after its yield has the value of that yield', async () => {
  const warnings: string[] = []
  await using mesh = createLocal({ onWarning: text => warnings.push(text) })
  const numbers = mesh.parallelize([1, 2], 1)
  const filled = numbers.mapPartitions(function* (rows) {
    for (const x of rows) {
      const bytes = new Uint8Array([x])
      yield bytes
      bytes.fill(0)
    }
  })
  const assigned = numbers.mapPartitions(function* (rows) {
    for (const x of rows) {
      const row = [x]
      yield row
      row[0] = 0
    }
  })
  const emptied = numbers.mapPartitions(function* (rows) {
    for (const x of rows) {
      const row = [x]
      yield row
      row.push(0)
      row.length = 0
    }
  })
  const reused = numbers.mapPartitions(function* (rows) {
    const last = [0]
    for (const x of rows) {
      const group: number[] = []
      last[0] = x
      yield { last, group }
      group.push(x)
    }
  })
  for (const rows of [filled.map(bytes => [...bytes]), assigned, emptied, reused.map(row => row.last)])
    expect(await rows.collect()).toEqual([[1], [2]])
  // An assignment may also have been meant to complete the row.
  expect(warnings).toContainEqual(expect.stringContaining('changes "row" after it has yielded it'))
})

test('with retries, a reused object has the value of each yield', async () => {
  await using mesh = createLocal()
  const steps = mesh.parallelize([3], 1).flatMapAsync(
    async function* (count) {
      const row = { n: 0 }
      for (; row.n < count; row.n++) yield ['key', row]
    },
    { retries: 1 },
  )
  expect(await steps.values().collect()).toEqual([{ n: 0 }, { n: 1 }, { n: 2 }])
})

test('a copy is encoded as its row was, whatever changes later', () => {
  class Point {
    x = 1
  }
  const inner = { n: 1 }
  const bytes = Buffer.alloc(8)
  const row = {
    point: new Point(),
    date: new Date(0),
    views: [bytes, bytes.buffer, new Float64Array(bytes.buffer), new DataView(bytes.buffer, 2)],
    containers: [new Map([[inner, inner]]), new Set([inner]), Object.assign(new Array(2), { inner })],
    records: [Object.defineProperty({}, 'hidden', { value: inner }), { __proto__: null, inner }],
    others: [/a/g, new Error('kept'), 1n, null],
  }
  Object.assign(inner, { row })
  const before = encodeRows([row])
  const copy = copyRow(row)
  inner.n = row.point.x = row.date.setTime(2)
  bytes.fill(1)
  expect(encodeRows([copy])).toEqual(before)
  expect(copy.point).toBeInstanceOf(Point)
})

test('an instance with private members keeps working', () => {
  class Secret {
    #n = 1
    read() {
      return this.#n
    }
  }
  expect(copyRow(new (class extends Secret {})()).read()).toBe(1)
})
