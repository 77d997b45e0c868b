import { expect, test } from 'vitest'
import { createLocal } from '../../../src/sql/index.ts'

/** Runs a program over the numbers 1, 2 and 2, in a function that declares some variables. */
async function outcomeOf(program: string): Promise<{ result: unknown; warnings: string[] }> {
  const warnings: string[] = []
  await using mesh = createLocal({ onWarning: text => warnings.push(text) })
  // oxlint-disable-next-line typescript/no-implied-eval -- Each case is the source of a program.
  const run = new Function(
    'rdd',
    'mesh',
    `let total = 0, last; const list = [], map = new Map(), seen = new Set(), stats = {}, alias = { list }
     return ${program}`,
  )
  return { result: await run(mesh.parallelize([1, 2, 2], 1), mesh), warnings }
}

test.each([
  ['total', 'rdd.forEach(n => { total += n })'],
  ['total', 'rdd.forEach(n => total += n)'],
  ['total', 'rdd.forEachAsync(async n => total++)'],
  ['total', 'rdd.forEachPartition(rows => [...rows].forEach(n => total = total + n))'],
  ['total', 'rdd.map(n => (total = Math.max(total, n), n)).count()'],
  ['total', 'rdd.map(n => { if (n > total) total = n; return n }).forEach(() => { total-- })'],
  ['list', 'rdd.forEach(n => list.push(n))'],
  ['list', 'rdd.filter(n => { n > 1 || list.push(n); return n > 1 }).count()'],
  ['stats', 'rdd.forEach(n => { stats[n] = (stats[n] ?? 0) + 1 })'],
  ['stats', 'rdd.forEach(n => { (stats[n] ??= []).push(n) })'],
  ['map', 'rdd.forEach(n => map.set(n, (map.get(n) ?? 0) + 1))'],
  ['map', 'rdd.forEach(n => { if (!map.has(n)) map.set(n, []); map.get(n).push(n) })'],
  ['seen', 'rdd.forEach(n => seen.add(n))'],
  ['last', 'rdd.forEach(n => { if (n > 1) last = true })'],
])('a job that only changes %s is refused: %s', async (name, program) => {
  await expect(outcomeOf(program)).rejects.toMatchObject({
    code: 'CLOSURE_REFUSED',
    message: expect.stringMatching(`"${name}": tasks only change it.*accumulator`),
  })
})

test.each([
  ['rdd.map(() => ++total)', [1, 2, 3]],
  ['rdd.map(n => { total += n }).map(() => total)', [1, 3, 5]],
  ['rdd.map(n => { list.push(n) }).map(() => alias.list.length)', [1, 2, 3]],
  ['rdd.filter(n => !seen.has(n) && seen.add(n))', [1, 2]],
  ['rdd.filter(n => { if (stats[n]) return false; stats[n] = true; return true })', [1, 2]],
  ['rdd.map(n => { if (!map.has(n)) map.set(n, map.size); return map.get(n) })', [0, 1, 1]],
  ['rdd.map(n => { const step = last === undefined ? 0 : n - last; last = n + 0; return step })', [0, 1, 0]],
  ['rdd.map(n => { const row = { n }; last = row; last.n++; return row.n })', [2, 3, 3]],
  ['rdd.map(n => { const row = [n]; last ||= row.push(0); return row.length })', [2, 1, 1]],
  ['rdd.map(n => { const row = [n]; if (!last) { last = true; row.push(0) } return row.length })', [2, 1, 1]],
  [
    'rdd.map(n => { const row = []; last = { add: x => row.push(x) }; last.add(n); return row[0] })',
    [1, 2, 2],
  ],
])('a change that decides rows runs, with a warning: %s', async (program, rows) => {
  const { result, warnings } = await outcomeOf(`${program}.collect()`)
  expect(result).toEqual(rows)
  if (!program.includes('||=')) expect(warnings.join()).toContain('changes a copy')
})

test.each([
  'n => { if (!map.has(n)) map.set(n, n * 10); return map.get(n) }',
  'n => { if (map.has(n)) return map.get(n); const value = n * 10; map.set(n, value); return value }',
  'n => { let value = map.get(n); if (value === undefined) { value = n * 10; map.set(n, value) } return value }',
  'n => map.getOrInsertComputed(n, key => key * 10)',
  'n => (stats[n] ??= n * 10)',
  'n => { last ??= JSON.parse("[10]"); return n * last[0] }',
  'n => { if (!last) last = JSON.parse("[10]"); return n * last[0] }',
])('a cache gets no warning: %s', async fn => {
  expect(await outcomeOf(`rdd.map(${fn}).collect()`)).toEqual({ result: [10, 20, 20], warnings: [] })
})

test.each([
  ['[]', 'n => { last.value.push(n) }'],
  ['new Map()', 'n => last.value.set(n, n)'],
  ['{ sum: 0 }', 'n => { last.value.sum += n }'],
])('a job that only changes the broadcast of %s is refused', async (value, fn) => {
  await expect(outcomeOf(`(last = mesh.broadcast(${value}), rdd.forEach(${fn}))`)).rejects.toMatchObject({
    code: 'CLOSURE_REFUSED',
    message: expect.stringMatching('"last": tasks only change it.*accumulator'),
  })
})

test.each([
  ['rdd.map(() => { last.value.list.sort() }).map(() => last.value.list[0])', 1],
  ['rdd.map(() => alias.shared.value.list.pop())', 1],
  ['rdd.map(() => { const all = last.value.list; return all.shift() })', 2],
  ['rdd.map(() => { const { value } = last, { list: all } = value; return ++all[0] })', 3],
])('the changes that %s makes in a broadcast end with its job', async (changing, first) => {
  const { result, warnings } = await outcomeOf(`(async () => {
    alias.shared = last = mesh.broadcast({ list: [2, 1] })
    const read = () => rdd.map(() => last.value.list.join()).first()
    return [await read(), await ${changing}.first(), await ${changing}.first(), await read()]
  })()`)
  expect(result).toEqual(['2,1', first, first, '2,1'])
  expect(warnings).toContainEqual(expect.stringMatching(/modifying (last|alias) changes a copy/))
})

test.each([
  'n => last.value.list.slice().sort()[0]',
  'n => { const all = [...last.value.list]; return all.pop() }',
  'n => last.value.memo[n] ??= n * n',
  'n => { const { memo } = last.value; return memo[n] ??= n * n }',
  'n => last.value.day.add({ days: n }).day - 1',
])('%s gets no warning about its broadcast', async fn => {
  const value = `{ list: [2, 1], memo: {}, day: Temporal.PlainDate.from('2020-01-01') }`
  const outcome = await outcomeOf(`(last = mesh.broadcast(${value}), rdd.map(${fn}).first())`)
  expect(outcome).toEqual({ result: 1, warnings: [] })
})

test('an accumulator inside captured data counts', async () => {
  const program =
    '(stats.sum = mesh.accumulator(0), rdd.forEach(n => stats.sum.add(n)).then(() => stats.sum.value))'
  expect(await outcomeOf(program)).toEqual({ result: 5, warnings: [] })
})

test('a closure of 150,000 objects is refused for its size', async () => {
  await using mesh = createLocal()
  const products = Array.from({ length: 150_000 }, (_, id) => ({ id }))
  expect(() => mesh.range(3).map(n => products[n].id)).toThrow(/larger than.*broadcast\(\)/)
})
