import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { medianRun } from '../../scripts/bench/figures.ts'
import { NODE, report, SHOAL, type Result } from '../../scripts/bench/peers/report.ts'
import { TOKENISERS } from '../../scripts/bench/peers/workloads.ts'
import { weight } from '../../scripts/bench/records/jobs.ts'
import { firstRow, RecordFiles, savedAnswer } from '../../scripts/bench/records/record-files.ts'
import { DUCKDB, statementsOf } from '../../scripts/bench/records/record-sql.ts'
import { SHAPE_NAMES } from '../../scripts/bench/records/shapes.ts'
import { MEASURES, slowdowns, type Comparison } from '../../scripts/bench/releases/verdict.ts'
import { capture, encodeClosure, tokeniserOf } from '../../src/closure/index.ts'
import { tempFolder } from '../support/temp-folder.ts'

test('the engine recognises the tokenisers of two word counts, and not that of the third', () => {
  const recognised = Object.entries(TOKENISERS)
    .filter(([, tokeniser]) => tokeniserOf(encodeClosure(capture(tokeniser))) !== undefined)
    .map(([job]) => job)
  expect(recognised).toEqual(['words', 'words-split'])
})

test('the benchmark report compares Shoal with each rival on the jobs that the rival ran', () => {
  const result = (title: string, seconds: Record<string, [number, number]>): Result => ({
    title,
    rows: 1_000,
    costs: new Map(
      Object.entries(seconds).map(([name, [first, warm]]) => [
        name,
        {
          first: { processorSeconds: first, wallSeconds: 1 },
          warm: { processorSeconds: warm, wallSeconds: 1 },
        },
      ]),
    ),
  })
  const lines = report([
    result('a', { [NODE]: [1, 0.5], [SHOAL]: [12, 2] }),
    result('b', { [NODE]: [4, 4], [SHOAL]: [2, 1], old: [1, 2] }),
  ]).split('\n')
  expect(lines.filter(line => line.startsWith('|') && !line.includes('---'))).toEqual([
    '| rival | first run | warm run |',
    '| plain Node | 0.50 (b) to 12 (a); faster in 1 of 2 | 0.25 (b) to 4.0 (a); faster in 1 of 2 |',
    '| old | 2.0 (b) to 2.0 (b); faster in 0 of 1 | 0.50 (b) to 0.50 (b); faster in 1 of 1 |',
    '| job | rows | plain Node | Shoal | old |',
    '| a | 1,000 | 1.0 s / 0.50 s | 12 / 4.0 | – |',
    '| b | 1,000 | 4.0 s / 4.0 s | 0.50 / 0.25 | 0.25 / 0.50 |',
  ])
})

test.each(SHAPE_NAMES)('%s records have the same weight in JavaScript and in SQL', async shape => {
  await using files = new RecordFiles(shape, 50)
  const order = await files.orderOf('deduplicate')
  const lines = (await readFile(order.inputs[0], 'utf8')).trimEnd().split('\n')
  const distinct = [...new Set(lines)]
  expect(distinct.length).toBeLessThan(lines.length)
  const statements = statementsOf(DUCKDB, { ...order, output: '' })
  expect(await firstRow(statements.join(';'))).toEqual([weight(distinct.map(line => JSON.parse(line)))])
})

test('the checksum of saved records depends on their values, not on their order or notation', async () => {
  await using folder = await tempFolder('saved-records')
  const answerOf = async (...rows: string[]): Promise<number[]> => {
    const header = 'id,customer,created,kind,country,page,amount,gross'
    await writeFile(join(folder.path, 'part-0.csv'), [header, ...rows].join('\n'))
    return await savedAnswer({ job: 'csv-out', shape: 'flat', inputs: [''], output: folder.path })
  }
  const answer = await answerOf('a,u,1,view,DE,/x,4,5', 'b,v,2,cart,FR,/y,8,10')
  expect(await answerOf('b,v,2,cart,FR,/y,8.0,10.0', 'a,u,1,view,DE,/x,4.0,5.0')).toEqual(answer)
  expect(await answerOf('a,u,1,view,FR,/x,4,5', 'b,v,2,cart,DE,/y,8,10')).not.toEqual(answer)
})

test('a repeated benchmark reports the run with the median score, or else with the median value', () => {
  const scored = [3, 1, 2].map(score => ({ name: 'write', value: `${10 - score * score} s`, score }))
  expect(medianRun(scored).score).toBe(2)
  const timed = ['1.20 s', '950 ms', '1.05 s'].map(value => ({ name: 'start', value }))
  expect(medianRun(timed).value).toBe('1.05 s')
})

/** Each list has the processor seconds of a first run, and then those of the warm runs. */
function comparisonOf(ours: number[], theirs: number[]): Comparison {
  const costOf = (processorSeconds: number) => ({ processorSeconds, wallSeconds: 1 })
  return { ours: ours.map(costOf), theirs: theirs.map(costOf) }
}

const SLOW_WARM = comparisonOf([2, 1.25], [2, 1])
const SLOW_FIRST = comparisonOf([3, 1], [2, 1])

test.each<[string, Comparison[], string[]]>([
  ['warm runs that are slower again', [SLOW_WARM, SLOW_WARM], ['warm']],
  ['first runs that are slower again', [SLOW_FIRST, SLOW_FIRST], ['first']],
  ['a slowdown that does not recur', [SLOW_WARM, comparisonOf([2, 1], [2, 1])], []],
  ['a different slowdown each time', [SLOW_WARM, SLOW_FIRST], []],
  ['a ratio of just 1.2', [comparisonOf([12, 12], [10, 10])], []],
  ['one disturbed warm run', [comparisonOf([2, 5, 1], [2, 1, 1])], []],
  ['the noise of a tiny job', [comparisonOf([0.3, 0.06], [0.1, 0])], []],
  ['a tiny job that has become large', [comparisonOf([7, 7], [0.1, 0])], ['first', 'warm']],
])('the verdict of regressions on %s', (_, comparisons, runs) => {
  expect(slowdowns(comparisons, MEASURES)).toEqual(runs.map(run => ({ run, time: 'processorSeconds' })))
})

test('a job that only waits longer is a regression, unless processor time alone is judged', () => {
  const quick = { processorSeconds: 1, wallSeconds: 1 }
  const waiting = [{ ours: [quick, { ...quick, wallSeconds: 2 }], theirs: [quick, quick] }]
  expect(slowdowns(waiting, MEASURES)).toEqual([{ run: 'warm', time: 'wallSeconds' }])
  expect(slowdowns(waiting, [{ run: 'warm', time: 'processorSeconds' }])).toEqual([])
})
