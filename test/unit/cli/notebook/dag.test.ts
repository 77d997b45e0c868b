import { afterAll, expect, test } from 'vitest'
import { bundleOf } from '../../../../src/cli/notebook/display/bundle.ts'
import { dagOf } from '../../../../src/cli/notebook/display/dag.ts'
import { insideOf, sketch } from '../../../../src/rdd/index.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { initialState, iterated, ITERATIONS, joined } from '../../../support/rdd/loops.ts'

const mesh = createLocal()
afterAll(() => mesh.close())

const shown = async value => await bundleOf(value, new AbortController().signal)
const dag = async rdd => dagOf(await sketch(insideOf(rdd)))
const pairs = () => mesh.range(0, 20, 1, 4).map(n => [n % 3, n])
const branched = shared => shared.reduceByKey((a, b) => a + b).join(shared.filter(([, n]) => n > 5))
const imageOf = bundle => Buffer.from(/base64,([^"]+)/.exec(bundle['text/html'])[1], 'base64').toString()

test('a dataset that branches and joins is drawn once, in the stages that explain() names', async () => {
  const joined = branched(pairs().setName('shared'))
  const { stages, boxes, arrows } = await dag(joined)
  expect(stages).toHaveLength((await joined.explain()).match(/^stage \d/gm).length)
  expect(arrows.filter(arrow => arrow.isShuffle)).toHaveLength(2)
  const shared = boxes.filter(({ title }) => title === 'map "shared"')
  expect(shared).toMatchObject([{ details: expect.arrayContaining(['also computed in stage 1']) }])
  expect(arrows.filter(({ from }) => from === shared[0].key)).toHaveLength(2)
})

test('a cached dataset is marked as cached, not as recomputed', async () => {
  const { boxes } = await dag(branched(pairs().cache()))
  expect(boxes.filter(box => box.isCached).map(box => box.details.at(-1))).toEqual(['cached'])
  expect(JSON.stringify(boxes)).not.toContain('also computed')
})

test.each([
  ['a branch', () => branched(pairs())],
  ['a self-join', (one = pairs()) => one.join(one)],
  ['a union with itself', (one = pairs()) => one.union(one).distinct()],
  [
    'a shuffle that is read twice',
    () =>
      branched(
        pairs()
          .groupByKey()
          .mapValues(all => all.length),
      ),
  ],
  ['a sort', () => pairs().sortByKey().coalesce(1)],
])('in %s, each box is inside one frame and overlaps no other box', async (_what, make) => {
  const { stages, boxes, arrows } = await dag(make())
  const keys = boxes.map(box => box.key)
  expect(arrows.filter(({ from, to }) => !keys.includes(from) || !keys.includes(to))).toEqual([])
  const svg = (await shown(make()))['image/svg+xml']
  const rects = Array.from(svg.matchAll(/<rect x="(.*?)" y="(.*?)" width="(.*?)" height="(.*?)"/g), match =>
    match.slice(1).map(Number),
  )
  const [frames, drawn] = [rects.slice(0, stages.length), rects.slice(stages.length)]
  expect(drawn).toHaveLength(boxes.length)
  for (const [at, [x, y, width, height]] of drawn.entries()) {
    const overlaps = ([left, top, w, h]) =>
      left < x + width && x < left + w && top < y + height && y < top + h
    expect(frames.filter(overlaps)).toEqual([frames[boxes[at].stage]])
    expect(drawn.filter(overlaps)).toHaveLength(1)
  }
})

test('a chain of identical operators is collapsed into one box', async () => {
  let chain = mesh.range(3)
  for (let i = 0; i < 60; i++) chain = chain.map(n => n + 1)
  expect((await dag(chain)).boxes.map(box => box.title)).toEqual(['range', 'map ×60'])
})

test('dataset names are escaped', async () => {
  const bundle = await shown(pairs().setName('<q>'))
  expect(imageOf(bundle)).toContain('&#60;q&#62;')
  expect(imageOf(bundle) + bundle['text/html']).not.toContain('<q')
})

test('a DAG with too many boxes falls back to text', async () => {
  let chain = mesh.range(3)
  for (let i = 0; i < 80; i++) chain = chain.map(n => n + 1).filter(n => n > 0)
  const bundle = await shown(chain)
  expect(bundle['text/html']).toMatch(/has 161 boxes.*<details open/)
  expect(bundle).not.toHaveProperty(['image/svg+xml'])
})

test('a DataFrame shows its rows as a table does, below the types of its columns', async () => {
  const bundle = await shown(mesh.sql('select 7 as n, 8 as m').toDF().drop('m'))
  expect(bundle['text/plain']).toBe('      n\nINTEGER\n      7')
  expect(bundle['text/html']).toMatch(/<table>.*<img alt="A DAG of/s)
})

test('a table shows its rows and its shuffles, and gives the same rows afterwards', async () => {
  const numbers = mesh.range(0, 100, 1, 4).map(n => ({ n }))
  const table = mesh.sql('select n % 2 as odd, count(*) as many from numbers group by 1 order by 1', {
    tables: { numbers },
    tuning: { wholeBytes: 0, broadcastBytes: 0, mergeRows: 0, parts: 2 },
  })
  const bundle = await shown(table)
  expect(bundle['text/plain']).toBe('odd  many\n  0    50\n  1    50')
  expect(bundle['text/html']).toMatch(/<table>.*<img alt="A DAG of/s)
  expect(imageOf(bundle)).toContain('>shuffle<')
  expect((await table.collect()).map(row => Number(row.many))).toEqual([50, 50])
})

test('a loop that joins its state with itself has one box for each operator', async () => {
  const { boxes } = await dag(iterated(initialState(createLocal()), joined))
  expect(boxes.filter(({ title }) => title === 'mapValues')).toHaveLength(2 * ITERATIONS)
})
