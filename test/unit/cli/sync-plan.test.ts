import { expect, test } from 'vitest'
import { planSync, type Listing } from '../../../src/cli/files/sync/sync-plan.ts'

const LAST = 't/_delta_log/_last_checkpoint'
const commit = (version: number): string => `t/_delta_log/${String(version).padStart(20, '0')}.json`
const checkpoint = (version: number): string => commit(version).replace('json', 'checkpoint.parquet')
const listing = (...names: string[]): Listing => new Map(names.map(name => [name, 1]))

test('a Delta log is synced after the data: from its latest checkpoint onward, then older commits', () => {
  const sidecar = 't/_delta_log/_sidecars/a.parquet'
  const source = listing(LAST, commit(10), commit(9), commit(11), checkpoint(10), commit(8), 't/b', sidecar)
  expect(planSync(source, listing(commit(8)), new Set([commit(8)]))).toMatchObject({
    data: [sidecar, 't/b'],
    logs: [{ table: 't/', diverged: [], copies: [checkpoint(10), commit(10), commit(11), LAST, commit(9)] }],
  })
})

test('a Delta log is deleted newest first, separately from its data', () => {
  const target = listing(commit(0), commit(1), checkpoint(1), LAST, 't/a').set('t', 'directory')
  expect(planSync(listing(), target, new Set()).extra).toEqual({
    logs: [LAST, commit(1), checkpoint(1), commit(0)],
    data: ['t/a'],
    directories: ['t'],
  })
})

test('versions in the target are rolled back from the first one that differs from the source', () => {
  const source = listing(commit(0), commit(1), LAST)
  const target = listing(commit(0), commit(1), checkpoint(1), commit(2), LAST)
  expect(planSync(source, target, new Set([commit(0), LAST]))).toMatchObject({
    logs: [{ diverged: [LAST, commit(2), commit(1), checkpoint(1)], copies: [commit(1), LAST] }],
    extra: { logs: [] },
  })
})

test('a target that has only later versions counts as diverged', () => {
  const { logs } = planSync(listing(commit(0)), listing(checkpoint(20), commit(20)), new Set())
  expect(logs).toMatchObject([{ table: 't/', diverged: [commit(20), checkpoint(20)], copies: [commit(0)] }])
})

const record = (sequence: number): string => `.checkpoints/c/${String(sequence).padStart(12, '0')}.jsonl.gz`

test("a stream's records are copied in ascending order, and compacted ones are deleted afterwards", () => {
  const [source, target] = [listing(record(41), record(1), record(40)), listing(record(1), record(2))]
  expect(planSync(source, target, new Set([record(1)]), '/tables')).toMatchObject({
    data: [],
    logs: [{ table: '.checkpoints/c/', isStream: true, diverged: [], copies: [record(40), record(41)] }],
    extra: { logs: [record(2)] },
  })
})

test('a checkpoint that was created again under its name has diverged', () => {
  const { logs } = planSync(listing(record(1)), listing(record(1), record(7)), new Set(), '/tables')
  expect(logs).toMatchObject([{ diverged: [record(7), record(1)], copies: [record(1)] }])
})

test('a file with the name of a record is one only inside a checkpoint', () => {
  const name = '202601010000.jsonl.gz'
  expect(planSync(listing(name), listing(), new Set(), '/inbox').data).toEqual([name])
  expect(planSync(listing(name), listing(), new Set(), '/tables/.checkpoints/c').data).toEqual([])
})
