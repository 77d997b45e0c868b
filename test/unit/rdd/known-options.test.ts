import { join } from 'node:path'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { connect, createPeer } from '../../../src/index.ts'
import { checkOptionsOf } from '../../../src/rdd/known-options.ts'
import { createLocal } from '../../../src/sql/index.ts'
import type { LocalDatasets } from '../../../src/sql/api/local-datasets.ts'

let warnings: string[]
let mesh: LocalDatasets

beforeEach(() => {
  warnings = []
  mesh = createLocal({ files: { '/a.csv': 'a\n1\n' }, onWarning: text => warnings.push(text) })
})

/** Calls a method without type checks, as plain JavaScript can. */
function call(target: object, method: string, ...given: unknown[]): unknown {
  return Reflect.apply(Reflect.get(target, method), target, given)
}

const add = (left: number, right: number): number => left + right
const HERE = String.raw`at known-options\.test\.ts:\d+`

describe('an unknown option', () => {
  test.each<[string, string, string, () => unknown]>([
    ['csv', 'headers', 'header', () => call(mesh, 'csv', '/a.csv', { headers: true })],
    ['textFile', 'partitions', 'minPartitions', () => call(mesh, 'textFile', '/a.csv', { partitions: 2 })],
    [
      'mapAsync',
      'concurency',
      'concurrency',
      () => call(mesh.range(3), 'mapAsync', String, { concurency: 1 }),
    ],
    ['count', 'timeout', 'taskTimeoutMs', () => call(mesh.range(3), 'count', { timeout: 1 })],
    [
      'forEachAsync',
      'Name',
      'name',
      () => call(mesh.range(3), 'forEachAsync', String, { Name: '', concurrency: 1 }),
    ],
    [
      'saveAsCsv',
      'overwite',
      'overwrite',
      () => call(mesh.range(3), 'saveAsCsv', '/out', { overwite: true }),
    ],
    ['detached', 'ttl', 'ttlMs', () => call(mesh.range(3), 'detached', { ttl: 1 })],
    ['sql', 'tuning.part', 'tuning.parts', () => call(mesh, 'sql', 'select 1', { tuning: { part: 1 } })],
    ['explain', 'analyse', 'analyze', () => call(mesh.sql('select 1'), 'explain', { analyse: true })],
    ['take', 'tag', 'tags', () => call(mesh.sql('select 1'), 'take', 1, { tag: 'a' })],
    [
      'registerTable',
      'colums',
      'columns',
      () => call(mesh, 'registerTable', 't', { rows: mesh.range(1), colums: {} }),
    ],
    ['accumulator', 'zeros', 'zero', () => call(mesh, 'accumulator', { zero: 0, add, merge: add, zeros: 0 })],
    [
      'createLocal',
      'file',
      'files',
      () =>
        call({ createLocal }, 'createLocal', { file: {}, onWarning: (text: string) => warnings.push(text) }),
    ],
  ])(
    'passed to %s as %s causes one warning that names the call site and suggests %s',
    async (method, given, nearest, run) => {
      await run()
      expect(warnings).toHaveLength(1)
      expect(warnings[0]).toMatch(new RegExp(`^${method}\\(\\) ${HERE}: .*"${given}".*"${nearest}"`))
    },
  )

  test('warns once per call site', async () => {
    const options = { name: 'count', retries: 3 }
    for (let round = 0; round < 3; round++) await mesh.range(3).count(options)
    await mesh.range(3).count(options)
    expect(new Set(warnings).size).toBe(2)
    expect(warnings).toHaveLength(2)
  })

  test('is ignored, even if it cannot be serialized, and the others still apply', async () => {
    const options = { header: true, onError: () => {} } as const
    expect(await mesh.csv('/a.csv', options).collect()).toEqual([{ a: '1' }])
    const query = { values: [7], onError: () => {} }
    expect(await mesh.sql('select $1::int as n', query).collect()).toEqual([{ n: 7 }])
  })
})

test.each([1_000, 0, '', 'text', [], [1], {}, { sum: 0 }, { name: '', sum: 0 }, new Map(), 0n, false, null])(
  'the start value %o of reduce is ignored, with a warning that names fold',
  async start => {
    expect(await call(mesh.range(1, 101), 'reduce', add, start)).toBe(5_050)
    expect(warnings).toEqual([
      expect.stringMatching(new RegExp(`^reduce\\(\\) ${HERE}: .*fold\\(zero, fn\\)`)),
    ])
  },
)

test.each([true, 4, 'name', [], null, () => {}])('passing %o as options causes a warning', async given => {
  expect(await call(mesh.range(2), 'collect', given)).toEqual([0, 1])
  expect(warnings).toEqual([expect.stringMatching(/is ignored: options are an object with signal, name/)])
})

test('valid options get no warning, wherever Shoal passes them on', async () => {
  await mesh.textFile('/a.csv', 2).forEachAsync(() => {}, { concurrency: 2, name: 'each' })
  await mesh.range(3).reduce(add, { signal: undefined })
  await mesh.range(3).reduce(add, new AbortController())
  await mesh.range(3).count({})
  await mesh.sql('select 1 as n').saveAsCsv('/out', { header: false, overwrite: true, speculation: false })
  expect(warnings).toEqual([])
})

test('the compiler refuses rules that lack a method or a name, or have the wrong position', () => {
  const target = { read: (_path: string, _options?: { start?: number; end?: number }) => 0 }
  const warn = () => () => {}
  // @ts-expect-error A method is missing.
  checkOptionsOf(target, {}, warn)
  // @ts-expect-error A name is missing.
  checkOptionsOf(target, { read: [1, { start: true }] }, warn)
  // @ts-expect-error The position is wrong.
  checkOptionsOf(target, { read: [0, { start: true, end: true }] }, warn)
  expect(checkOptionsOf(target, { read: [1, { start: true, end: true }] }, warn).read('/a')).toBe(0)
})

test('connect warns about unknown options before it tries to connect', async () => {
  const keyFile = join(import.meta.filename, 'no.key')
  const options = { keyFile, peers: [], onWarning: (text: string) => warnings.push(text) }
  await expect(connect(options)).rejects.toThrow('no.key')
  expect(warnings).toEqual([expect.stringMatching(new RegExp(`^connect\\(\\) ${HERE}: .*"peers".*"peer"`))])
})

test('createPeer warns about unknown options, including nested ones', async () => {
  using emitted = vi.spyOn(process, 'emitWarning').mockReturnValue()
  const options = { dataDirectory: import.meta.filename, worker: 1, raft: { tickMs: 5, heartbeat: 1 } }
  await expect(createPeer(options)).rejects.toThrow(import.meta.filename)
  expect(emitted.mock.calls.map(([text]) => text)).toEqual([
    expect.stringMatching(new RegExp(`^createPeer\\(\\) ${HERE}: .*"worker".*"workers"`)),
    expect.stringContaining('"raft.heartbeatMs"'),
  ])
})

test('an unknown option that holds valid options causes a warning that suggests a spread', async () => {
  await call(mesh.range(3), 'count', { labels: { name: 'three', speculation: false } })
  expect(warnings).toEqual([expect.stringContaining('as in { ...labels }')])
})

test('a misplaced option of runtimeEnv gets its place, and wrong kinds of values get their names', async () => {
  const warnings: string[] = []
  await createLocal({ envVars: { A: '1' }, onWarning: text => warnings.push(text) }).close()
  expect(warnings).toEqual([expect.stringContaining('It belongs in "runtimeEnv"')])
  expect(() => createLocal({ onWarning: 'throw' })).toThrow(/onWarning.*must be a function/)
  expect(() => createLocal({ runtimeEnv: null })).toThrow(/runtimeEnv.*must be an object/)
})
