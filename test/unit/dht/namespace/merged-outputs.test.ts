import { expect, test } from 'vitest'
import { asFileId, asPeerId, pack, unpack, type FileId } from '../../../../src/base/index.ts'
import type { OutputMerge } from '../../../../src/base/paths/output-layout.ts'
import { blockIdOf, dhtCommandSchema, Namespace, type NamespaceCommand } from '../../../../src/dht/index.ts'

const CSV: OutputMerge = { mode: 'append', format: 'csv', partitionBy: ['k'] }
const FILES: OutputMerge = { mode: 'append', format: 'files', partitionBy: [] }

class Log {
  namespace = new Namespace({ slotCount: 16 })
  #count = 0

  /** 'ok' or the message. A refusal must change nothing. */
  apply(command: NamespaceCommand): string {
    expect(dhtCommandSchema.parse(command)).toEqual(command)
    const before = pack(this.namespace.snapshot().slice(1))
    const result = this.namespace.apply(command, { index: ++this.#count, term: 1, timeMs: 1_000 })
    this.namespace.assertInvariants()
    if (result.ok) return 'ok'
    expect(pack(this.namespace.snapshot().slice(1))).toEqual(before)
    return result.error.message
  }

  stage(job: string, attempt: string, names: string[], { part = '', before = 0 }): string {
    const files = names.map(name => {
      const fileId = this.#newId()
      const block = {
        index: 0,
        blockId: blockIdOf(fileId, 0, 'a'),
        sizeBytes: 10,
        sha256: 'ab'.repeat(32),
        holders: [asPeerId('p')],
      }
      return { name, fileId, blockCount: 0, block }
    })
    const fileIds = files.map(({ fileId }) => fileId)
    this.apply({ type: 'begin-files', path: '/x', fileIds, leaseMs: 10, format: 'binary', replication: 1 })
    return this.apply({
      type: 'stage-files',
      directory: `/jobs/${job}/out`,
      attempt,
      before,
      files,
      ...(part !== '' && { part }),
    })
  }

  job(job: string, ...parts: string[][]): void {
    this.apply({ type: 'mkdir', path: `/jobs/${job}/out`, parents: true })
    for (const [at, names] of parts.entries())
      expect(this.stage(job, `a${at}`, names, { part: `part-${at}` })).toBe('ok')
  }

  merge(job: string, parts: number, merge: OutputMerge, path = '/out'): string {
    return this.apply({
      type: 'merge-output',
      path,
      winner: job,
      directory: `/jobs/${job}/out`,
      parts,
      merge,
      marker: this.#newId(),
    })
  }

  files(path = '/out'): string[] {
    return this.namespace
      .list(path)
      .flatMap(entry => (entry.type === 'file' ? [entry.path] : this.files(entry.path)))
  }

  #newId(): FileId {
    return asFileId((++this.#count).toString(16).padStart(32, '0'))
  }
}

test('a part contains only the files of the first attempt that finishes', () => {
  const log = new Log()
  log.job('j')
  expect(log.stage('j', 'slow', ['a'], {})).toBe('ok')
  expect(log.stage('j', 'fast', ['b'], {})).toBe('ok')
  expect(log.merge('j', 1, FILES)).toMatch('0 of 1 parts')
  expect(log.stage('j', 'fast', ['c/d'], { before: 1, part: 'part-0' })).toBe('ok')
  expect(log.stage('j', 'slow', ['e'], { before: 1, part: 'part-0' })).toBe('ok')
  expect(log.stage('j', 'lost', ['e'], { before: 1, part: 'part-1' })).toMatch('were removed')
  expect(log.stage('j', 'bad', ['../e'], {})).toMatch('cannot leave')
  expect(log.merge('j', 1, FILES)).toBe('ok')
  expect(log.stage('j', 'late', ['f'], { part: 'part-0' })).toMatch('does not exist')
  expect(log.files('/')).toEqual(['/out/_SUCCESS', '/out/b', '/out/c/d'])
})

test('a repeated commit changes nothing, also after other commits and a restart', () => {
  const log = new Log()
  log.job('one', ['k=1/a.csv', 'k=2/a.csv'], ['k=1/b.csv'], [])
  log.job('two', ['k=1/c.csv', 'k=3/c.csv'])
  log.job('three', ['k=9/d.csv'])
  expect([
    log.merge('one', 3, CSV),
    log.apply({ type: 'create-snapshot', path: '/out', name: 's' }),
    log.merge('two', 1, CSV),
  ]).toEqual(['ok', 'ok', 'ok'])
  const snapshot = unpack(pack(log.namespace.snapshot()))
  log.namespace = new Namespace({ slotCount: 16 })
  log.namespace.restore(snapshot)
  expect(log.merge('one', 3, CSV)).toBe('ok')
  expect(log.files()).toEqual(
    ['_SUCCESS', 'k=1/a.csv', 'k=1/b.csv', 'k=1/c.csv', 'k=2/a.csv', 'k=3/c.csv'].map(name => `/out/${name}`),
  )
  expect(log.files('/out/.snapshot/s')).toHaveLength(4)
  expect(log.merge('three', 1, { ...CSV, mode: 'overwrite' })).toMatch('snapshot')
  log.apply({ type: 'delete-snapshot', path: '/out', name: 's' })
  expect([log.merge('three', 1, { ...CSV, mode: 'overwrite' }), log.merge('two', 1, CSV)]).toEqual([
    'ok',
    'ok',
  ])
  expect(log.files()).toEqual(['/out/_SUCCESS', '/out/k=9/d.csv'])
  expect(log.namespace.trash().map(({ path }) => path)).toEqual(['/out'])
})

test('a commit is rejected for a different layout, duplicate file names or an exceeded quota', () => {
  const log = new Log()
  log.job('one', ['k=1/part-00000.csv'])
  log.job('two', ['k=1/b.csv'], ['k=1/c.csv'])
  log.job('twice', ['x/y'], ['x/y/z'])
  log.job('again', ['k=1/part-00000.csv'])
  log.merge('one', 1, CSV)
  expect(log.merge('two', 2, { ...CSV, format: 'json' })).toMatch('it holds CSV')
  expect(log.merge('two', 2, { ...CSV, partitionBy: [] })).toMatch('partitioned by k')
  expect(log.merge('two', 2, { ...CSV, mode: 'errorIfExists' })).toMatch('exists already')
  expect(log.merge('two', 2, { ...CSV, mode: 'ignore' })).toBe('ok')
  expect(log.merge('two', 2, { ...CSV, mode: 'overwrite' }, '/jobs')).toMatch('inside each other')
  expect(log.merge('twice', 2, FILES, '/new')).toMatch('"x/y" is saved twice')
  expect(log.merge('again', 1, CSV)).toMatch('"k=1/part-00000.csv" is saved twice')
  for (const path of ['/out', '/out/k=1']) {
    log.apply({ type: 'set-quota', path, bytes: 29 })
    expect(log.merge('two', 2, CSV)).toMatch(`the quota of ${path} is`)
    log.apply({ type: 'set-quota', path, bytes: 30 })
  }
  expect(log.files()).toHaveLength(2)
  expect(log.merge('two', 2, CSV)).toBe('ok')
})
