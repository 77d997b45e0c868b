import { afterAll, expect, test, vi } from 'vitest'
import {
  checkpointName,
  commitName,
  LAST_CHECKPOINT,
  paddedVersion,
} from '../../../../src/sql/delta/log/log-files.ts'
import { pathsOf } from '../../../../src/sql/delta/log/snapshot.ts'
import { loadSnapshot } from '../../../../src/sql/delta/log/table-log.ts'
import { LocalFiles } from '../../../../src/rdd/local/local-files.ts'
import {
  checkpointOf,
  commitOf,
  metaData,
  PROTOCOL,
  removeOf,
  structOf,
  WrittenLog,
} from '../../../support/sql/delta-logs.ts'
import { Duck } from '../../../support/sql/duckdb.ts'

const duck = await Duck.open()
afterAll(() => duck[Symbol.asyncDispose]())

const HEAD = [PROTOCOL, metaData({ id: 'long' })]
/** The example of the Delta protocol. */
const DESCRIPTOR = {
  storageType: 'u',
  pathOrInlineDv: 'ab^-aqEH.-t@S}K{vb[*k^',
  offset: 4,
  sizeInBytes: 40,
  cardinality: 6,
}
const VECTOR = { deletionVector: DESCRIPTOR }
const WITH_VECTORS = { type: 'struct', fields: [{ name: 'v', type: { type: 'udt', class: 'VectorUDT' } }] }

function add(path: string, more = {}): { add: { path: string } } {
  const action = { path, partitionValues: {}, size: 1, modificationTime: 1, dataChange: true }
  return { add: { ...action, ...more } }
}

function features(...readerFeatures: string[]): object {
  return {
    protocol: { minReaderVersion: 3, minWriterVersion: 7, readerFeatures, writerFeatures: readerFeatures },
  }
}

function tableOf(...commits: object[][]) {
  const files = new LocalFiles()
  const log = new WrittenLog(files, duck)
  for (const actions of commits) log.commit(...actions)
  const live = async (version?: number): Promise<string> =>
    [...(await loadSnapshot(files, '/t', { version }))!.files.keys()].sort().join()
  return { files, log, live }
}

/** Version n has the files 0 to n. */
function growing(commits: number) {
  return tableOf(...Array.from({ length: commits }, (_, n) => [...(n === 0 ? HEAD : []), add(`${n}`)]))
}

test('each version has the files that were added and not removed', async () => {
  const { live, files } = tableOf(
    [{ commitInfo: { any: 1 } }, ...HEAD, add('a'), add('day=c%2520d/b')],
    [
      add('c'),
      removeOf(add('day%3Dc%2520d/b')),
      { cdc: { path: 'x' } },
      { txn: { appId: 'job', version: 7 } },
    ],
    [add('a', { size: 2 }), removeOf(add('a'))],
  )
  expect([await live(0), await live(1), await live()]).toEqual(['a,day=c%20d/b', 'a,c', 'a,c'])
  const { tombstones, transactions } = (await loadSnapshot(files, '/t/'))!
  expect([...tombstones.keys()]).toEqual(['day=c%20d/b'])
  expect(transactions.get('job')?.version).toBe(7)
  await expect(live(3)).rejects.toMatchObject({
    code: 'NOT_FOUND',
    message: expect.stringContaining('0 to 2'),
  })
  expect(await loadSnapshot(files, '/other')).toBeUndefined()
})

test.for(['{"version":2}', '{"version":1}', '{"vers', '', 'null'])(
  'a checkpoint replaces the commits before it, with %j in _last_checkpoint',
  async hint => {
    const { log, live } = growing(4)
    log.write(
      checkpointName(2),
      await checkpointOf(duck, [add('0'), ...HEAD, add('1'), add('2'), removeOf(add('x'))]),
    )
    log.write(LAST_CHECKPOINT, hint)
    log.write(`${paddedVersion(9)}.crc`, '')
    expect(await live(1)).toBe('0,1')
    log.delete(commitName(0), commitName(1), commitName(2))
    expect([await live(), await live(2)]).toEqual(['0,1,2,3', '0,1,2'])
    await expect(live(1)).rejects.toMatchObject({
      code: 'NOT_FOUND',
      message: expect.stringContaining('2 to 3'),
    })
  },
)

test('a multi-part checkpoint is used only once all its parts exist', async () => {
  const { log, live } = growing(2)
  const part = (n: number): string => `${paddedVersion(1)}.checkpoint.000000000${n}.0000000002.parquet`
  log.write(part(2), await checkpointOf(duck, [add('x')]))
  expect(await live(1)).toBe('0,1')
  log.write(part(1), await checkpointOf(duck, [...HEAD, add('y')]))
  expect(await live(1)).toBe('x,y')
})

test('a cached snapshot reads only new commits, and is never stale', async () => {
  const { files, log, live } = growing(3)
  await live()
  const read = vi.spyOn(files, 'readStored')
  await live()
  log.commit(add('3'))
  expect(await live()).toBe('0,1,2,3')
  expect(read.mock.calls.map(([{ path }]) => path)).toEqual([`/t/_delta_log/${commitName(3)}`])
  for (const commits of [4, 6, 1]) {
    files.discard('/t')
    const again = new WrittenLog(files, duck)
    again.commit(...HEAD, add(`new ${commits}`))
    for (let n = 1; n < commits; n++) again.commit({ commitInfo: { commits } })
    expect(await live()).toBe(`new ${commits}`)
  }
  files.discard('/t')
  expect(await loadSnapshot(files, '/t')).toBeUndefined()
})

test.for<[string, (log: WrittenLog) => void]>([
  [`lacks _delta_log/${commitName(1)}`, log => log.delete(commitName(1))],
  [`lacks _delta_log/${commitName(0)}`, log => log.delete(commitName(0))],
  ['commit is empty', log => log.write(commitName(2), '')],
  ['line 2 of this Delta commit is not valid JSON', log => log.write(commitName(2), '{}\n{"add":{"pa')],
  ['line 1 is not a valid Delta action: add: size', log => log.commit(add('a', { size: 'large' }))],
  ['not a valid URI', log => log.commit(add('100%'))],
  ['no protocol', log => log.write(commitName(0), commitOf([HEAD[1]!]))],
  ['no metaData', log => log.write(commitName(0), commitOf([PROTOCOL]))],
  ['schema in its Delta log is malformed', log => log.commit(metaData({}, { schemaString: '{' }))],
  ['partition column "day"', log => log.commit(metaData({ id: 'long' }, { partitionColumns: ['day'] }))],
  ['column "ID" twice', log => log.commit(metaData({ id: 'long', ID: 'long' }))],
  ['ends at version 2', log => log.write(LAST_CHECKPOINT, '{"version":5}')],
  ['no Parquet', log => log.write(checkpointName(2), 'PAR1')],
])('a corrupt log is rejected: %s', async ([message, damage]) => {
  const { log, live } = growing(3)
  damage(log)
  await expect(live()).rejects.toMatchObject({
    code: 'BAD_CONTENT',
    message: expect.stringContaining(message),
  })
})

test.for<[string, object[]]>([
  ['deletionVectors', [add('0', { deletionVector: { ...DESCRIPTOR, storageType: 'p' } })]],
  ['columnMapping', [metaData({ id: 'long' }, { configuration: { 'delta.columnMapping.mode': 'name' } })]],
  ['mode hash', [metaData({ id: 'long' }, { configuration: { 'delta.columnMapping.mode': 'hash' } })]],
  ['variantType', [features('variantType'), metaData({ s: structOf({ v: 'variant' }) })]],
  [
    'typeWidening',
    [
      metaData({
        s: structOf({ n: 'long' }, { 'delta.typeChanges': [{ fromType: 'double', toType: 'long' }] }),
      }),
    ],
  ],
  ['catalogManaged, tomorrow', [features('timestampNtz', 'catalogManaged', 'tomorrow')]],
  ['reader version 4', [{ protocol: { minReaderVersion: 4, minWriterVersion: 7 } }]],
  ['format orc', [metaData({ id: 'long' }, { format: { provider: 'orc' } })]],
  ['type interval day', [metaData({ id: 'interval day' })]],
  ['type udt (column "v")', [metaData({}, { schemaString: JSON.stringify(WITH_VECTORS) })]],
  ['outside its directory', [add('s3://bucket/a.parquet')]],
  ['outside its directory', [add('file:/etc/a.parquet')]],
  ['outside its directory', [add('/other/a.parquet')]],
  ['outside its directory', [add('a/%2E%2E/%2E%2E/a.parquet')]],
])(
  'a version that cannot be read is rejected, while earlier versions stay readable: %s',
  async ([name, actions]) => {
    const { log, live } = growing(1)
    await live()
    log.commit(...actions)
    await expect(live()).rejects.toMatchObject({
      code: 'BAD_CONTENT',
      message: expect.stringContaining(name),
    })
    expect(await live(0)).toBe('0')
  },
)

test('a V2 checkpoint includes the files of its sidecars, and fails if a sidecar is missing', async () => {
  const { log, live } = growing(3)
  log.delete(commitName(0))
  log.write('_sidecars/a b.parquet', await checkpointOf(duck, [add('x')]))
  const actions = [
    ...HEAD,
    add('y'),
    { sidecar: { path: 's3://bucket/t/_delta_log/_sidecars/a%20b.parquet' } },
  ]
  log.write(`${paddedVersion(1)}.checkpoint.80a083e8-7026-4e79-81be-64bd76c43a11.json`, commitOf(actions))
  expect(await live(2)).toBe('2,x,y')
  log.write(checkpointName(2), await checkpointOf(duck, actions))
  expect(await live(2)).toBe('x,y')
  log.delete('_sidecars/a b.parquet')
  await expect(live()).rejects.toThrow('a b.parquet')
})

test('a file has a tombstone for each deletion vector that it had', async () => {
  const { files } = tableOf(
    [...HEAD, add('a%20b')],
    [add('a%20b', VECTOR), removeOf(add('a%20b'))],
    [add('a%20b'), removeOf(add('a%20b'), VECTOR)],
  )
  const snapshot = (await loadSnapshot(files, '/t'))!
  expect([...snapshot.files.keys()]).toEqual(['a b'])
  expect([...snapshot.tombstones.values()].map(remove => pathsOf('/t', remove))).toEqual([
    ['a b', 'ab/deletion_vector_d2c639aa-8816-431a-aaf6-d3fe2512ff61.bin'],
  ])
})

test('reader features that are listed but unused do not prevent reading', async () => {
  const { live } = tableOf(
    [...HEAD, add('a', VECTOR), add('b')],
    [features('deletionVectors', 'columnMapping', 'typeWidening', 'variantType', 'vacuumProtocolCheck')],
    [removeOf(add('a'), VECTOR)],
    [removeOf(add('b'), VECTOR)],
  )
  expect(await live()).toBe('b')
})
