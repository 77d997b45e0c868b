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
  expect(logs).toEqual([{ table: 't/', diverged: [commit(20), checkpoint(20)], copies: [commit(0)] }])
})
