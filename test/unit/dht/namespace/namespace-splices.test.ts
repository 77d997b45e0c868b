import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { asFileId, asPeerId, pack, unpack, type FileId } from '../../../../src/base/index.ts'
import { below, seededRandom } from '../../../../src/base/random.ts'
import {
  appendWriteId,
  blockIdOf,
  Namespace,
  type BlockReport,
  type FileFormat,
  type NamespaceCommand,
  type NamespaceResult,
  type Seam,
} from '../../../../src/dht/index.ts'
import { runs } from '../../../support/seeds.ts'

const HOLDERS = ['ada', 'bob', 'eve'].map(asPeerId)

/** A name space, and the text that each of its blocks would hold. Commands answer 'ok' or their error code. */
class Files {
  namespace = new Namespace({ slotCount: 16 })
  timeMs = 1_000
  #index = 0
  #ids = 0
  readonly #texts = new Map<string, string>()
  readonly #random = seededRandom(1)

  apply(command: NamespaceCommand): NamespaceResult {
    const result = this.namespace.apply(command, { index: ++this.#index, term: 1, timeMs: this.timeMs })
    this.namespace.assertInvariants()
    return result
  }

  code(command: NamespaceCommand): string {
    const result = this.apply(command)
    return result.ok ? 'ok' : result.error.code
  }

  put(path: string, texts: string[], shape: { format?: FileFormat; replication?: number } = {}): FileId {
    const fileId = this.#newId()
    this.open({ type: 'begin-file', path, fileId, leaseMs: 1_000, parents: true, overwrite: true, ...shape })
    const blocks = texts.map((text, index) => this.#block(fileId, index, 'a', text))
    this.apply({ type: 'add-blocks', fileId, blocks })
    expect(this.code({ type: 'commit-file', fileId, blockCount: blocks.length })).toBe('ok')
    return fileId
  }

  open(command: NamespaceCommand): { fileId: FileId; lease: number } {
    const result = this.apply(command)
    if (!result.ok || !('lease' in result)) throw new Error(`no lease: ${JSON.stringify(result)}`)
    return result
  }

  /** @param merged the number of trailing blocks to rewrite */
  append(path: string, text: string, merged = 0, seam?: Seam): string {
    const { fileId, lease } = this.open({ type: 'begin-append', path, leaseMs: 1_000 })
    const texts = this.texts(path)
    const from = Math.max(0, texts.length - merged)
    const all = texts.slice(from).join('') + text
    const blocks = [this.#block(fileId, from, appendWriteId(lease, this.#random), all)]
    const commit = { fileId, lease, from, blockCount: from + 1, blocks, ...(seam && { seam }) }
    return this.code({ type: 'commit-append', ...commit })
  }

  concat(path: string, ...sources: string[]): string {
    const all = [path, ...sources].filter(each => this.namespace.exists(each))
    const blockIds = all
      .filter(each => this.namespace.stat(each).type === 'file')
      .flatMap(each => this.namespace.blocksOf(each).slice(-1))
      .flatMap(({ blockId }) => (this.#texts.get(blockId)?.endsWith('\n') === true ? blockId : []))
    const { format = 'lines' } = all[0] === path ? this.namespace.stat(path) : {}
    return this.code({ type: 'concat', path, sources, recordEnds: { format, blockIds } })
  }

  truncation(path: string, sizeBytes: number, skipTrash = false): NamespaceCommand {
    const command = { type: 'truncate', path, sizeBytes, skipTrash, fileId: this.#newId() } as const
    const block = this.namespace.blocksOf(path).findLast(({ offset }) => offset < sizeBytes)
    if (block === undefined || block.offset + block.sizeBytes <= sizeBytes) return command
    const { fileId, lease } = this.open({ ...command, type: 'begin-file', leaseMs: 1_000, overwrite: true })
    const text = this.texts(path)[block.index]!.slice(0, sizeBytes - block.offset)
    const of = this.namespace.stat(path).fileId!
    return { ...command, cut: { of, lease, block: this.#block(fileId, block.index, 'b', text) } }
  }

  texts(path: string): string[] {
    return this.namespace.blocksOf(path).map(({ blockId }) => this.#texts.get(blockId)!)
  }

  /** As a running job reads it. */
  textOf(fileId: FileId, sizeBytes: number): string {
    const characters = Array.from({ length: sizeBytes }, (_, offset) => {
      const found = this.namespace.blockAt(fileId, offset)
      return found && this.#texts.get(found.block.blockId)![found.start]
    })
    return characters.join('')
  }

  /** Restores the namespace from a log snapshot. */
  restart(): void {
    const stored = pack(this.namespace.snapshot())
    this.namespace = new Namespace({ slotCount: 16 })
    this.namespace.restore(unpack(stored))
    this.namespace.assertInvariants()
    expect(Buffer.from(pack(this.namespace.snapshot())).equals(stored)).toBe(true)
  }

  #newId(): FileId {
    return asFileId((++this.#ids).toString(16).padStart(32, '0'))
  }

  #block(fileId: FileId, index: number, writeId: string, text: string): BlockReport {
    const blockId = blockIdOf(fileId, index, writeId)
    this.#texts.set(blockId, text)
    return { index, blockId, sizeBytes: text.length, sha256: 'ab'.repeat(32), holders: HOLDERS }
  }
}

it('files, snapshots and job inputs stay correct under random appends, concats, truncates and restarts', () => {
  for (let seed = 0; seed < runs(4, 100); seed++) {
    const random = seededRandom(seed)
    const files = new Files()
    const present = new Map<string, string>()
    const snapshots = new Map<string, Map<string, string>>()
    const seen: [FileId, string][] = []
    const pathOf = (): string => `/d/${below(random, 4)}`
    files.apply({ type: 'mkdir', path: '/d' })
    for (let step = 0; step < 60; step++) {
      const [path, other, text] = [pathOf(), pathOf(), `<${step}>`]
      const before = present.get(path)
      const kind = below(random, 9)
      if (before === undefined) {
        // The old version of a truncated file has blocks in common with the new one.
        if (files.code({ type: 'undelete', path: other, to: path }) !== 'ok') files.put(path, [text, '\n'])
        present.set(path, files.texts(path).join(''))
      } else if (kind < 2) {
        expect(files.append(path, text, below(random, 3), 'line')).toBe('ok')
        present.set(path, before + text)
      } else if (kind < 4 && other !== path && (present.get(other) ?? '') !== '') {
        expect(files.concat(path, other)).toBe('ok')
        present.set(path, before + present.get(other)).delete(other)
      } else if (kind === 4) {
        const sizeBytes = below(random, before.length + 1)
        expect(files.code(files.truncation(path, sizeBytes))).toBe('ok')
        present.set(path, before.slice(0, sizeBytes))
      } else if (kind === 5) {
        files.apply({ type: 'create-snapshot', path: '/d', name: `s${step}` })
        snapshots.set(`s${step}`, new Map(present))
      } else if (kind === 6) {
        const [name = 'none'] = snapshots.keys()
        files.apply({ type: 'delete-snapshot', path: '/d', name })
        snapshots.delete(name)
      } else if (kind === 7) {
        files.apply({ type: 'set-replication', path, replication: 1 + below(random, 3) })
        const blocks = files.namespace
          .blocksOf(path)
          .map(({ blockId }) => ({ blockId, remove: [HOLDERS[0]!] }))
        files.apply({ type: 'report-holders', blocks })
      } else files.restart()
      seen.push([files.namespace.stat(path).fileId!, present.get(path)!])
      for (const [each, content] of present) expect(files.texts(each).join('')).toBe(content)
    }
    for (const [name, contents] of snapshots) {
      for (const [path, content] of contents)
        expect(files.texts(path.replace('/d', `/d/.snapshot/${name}`)).join('')).toBe(content)
    }
    for (const [fileId, content] of seen) expect(files.textOf(fileId, content.length)).toBe(content)
    for (const name of snapshots.keys()) files.apply({ type: 'delete-snapshot', path: '/d', name })
    files.apply({ type: 'rm', path: '/d', recursive: true })
    files.apply({ type: 'expunge', ageMs: 0 })
    expect(files.namespace.slotsWithData()).toEqual([])
  }
})

describe('concat', () => {
  it('refuses what HDFS refuses, and then changes nothing', () => {
    const files = new Files()
    for (const path of ['/d/a', '/d/b', '/d/busy', '/d/sub/c']) files.put(path, [path])
    files.put('/d/empty', [])
    files.open({ type: 'begin-append', path: '/d/busy', leaseMs: 1_000 })
    files.apply({ type: 'create-snapshot', path: '/d', name: 's' })
    const before = files.namespace.list('/d')
    for (const sources of [[], ['/d/a'], ['/d/b', '/d//b'], ['/d/b', '/d/sub/c'], ['/d/empty']])
      expect(files.concat('/d/a', ...sources), sources.join(' ')).toBe('INVALID_PATH')
    expect(files.concat('/d/a', '/d/b', '/d/none')).toBe('NOT_FOUND')
    expect(files.concat('/d/a', '/d/sub')).toBe('IS_A_DIRECTORY')
    expect(files.concat('/d/a', '/d/.snapshot/s/b')).toBe('READ_ONLY')
    expect(files.concat('/d/a', '/d/busy')).toBe('WRITE_CONFLICT')
    expect(files.concat('/d/busy', '/d/a')).toBe('WRITE_CONFLICT')
    expect(files.namespace.list('/d')).toEqual(before)
    files.timeMs += 1_000
    expect(files.concat('/d/empty', '/d/busy', '/d/a')).toBe('ok')
    expect(files.texts('/d/empty')).toEqual(['/d/busy', '/d/a'])
    expect(files.namespace.openWrites()).toBe(0)
  })

  it("gives the sources the target's replication factor, within the quota", () => {
    const files = new Files()
    files.put('/d/a', ['12345'])
    files.put('/d/b', ['12345'], { replication: 1 })
    files.apply({ type: 'set-quota', path: '/d', bytes: 29 })
    expect(files.concat('/d/a', '/d/b')).toBe('QUOTA_EXCEEDED')
    files.apply({ type: 'set-quota', path: '/d', bytes: 30 })
    expect(files.concat('/d/a', '/d/b')).toBe('ok')
    expect(files.namespace.quota('/d')).toMatchObject({ names: { used: 2 }, bytes: { used: 30 } })
    const { slot, blockId } = files.namespace.blocksOf('/d/a')[1]!
    expect(files.namespace.blocksInSlot(slot)).toContainEqual(
      expect.objectContaining({ blockId, replication: 3 }),
    )
    expect(files.namespace.underReplicated(new Set([HOLDERS[0]!, asPeerId('new')]))).toContainEqual(
      expect.objectContaining({ path: '/d/a', blockId, index: 1 }),
    )
  })

  it('keeps a CSV file splittable only if each joined file ends at a record boundary', () => {
    const files = new Files()
    for (const [name, text] of Object.entries({ a: 'a\n', b: 'b\n', c: '"c', d: '"\n' }))
      files.put(`/${name}`, ['1\n', text], { format: 'csv' })
    files.concat('/a', '/b', '/c')
    expect(files.namespace.stat('/a').format).toBe('csv')
    files.concat('/a', '/d')
    expect(files.namespace.stat('/a').format).toBe('binary')
  })
})

describe('truncate', () => {
  it('succeeds when the quota is exceeded, keeps attributes, and frees only the truncated blocks', () => {
    const files = new Files()
    files.put('/d/f', ['123', '456', '789'])
    files.apply({ type: 'set-attributes', path: '/d/f', owner: 'ann' })
    files.apply({ type: 'set-quota', path: '/d', bytes: 1 })
    const before = files.namespace.blocksOf('/d/f')
    expect(files.code(files.truncation('/d/f', 10))).toBe('CONFIG_INVALID')
    expect(files.code(files.truncation('/d/f', 4, true))).toBe('ok')
    expect(files.texts('/d/f')).toEqual(['123', '4'])
    expect(files.namespace.stat('/d/f').owner).toBe('ann')
    expect(files.namespace.quota('/d').bytes.used).toBe(12)
    expect(before.map(({ blockId }) => files.namespace.isReferenced(blockId))).toEqual([true, false, false])
    expect(files.namespace.trash()).toEqual([])
  })

  it('is rejected if the block it cuts was merged or replaced meanwhile, or an append is open', () => {
    const files = new Files()
    files.put('/f', ['123', '456'])
    const [merged, replaced] = [files.truncation('/f', 4), files.truncation('/f', 4)]
    files.append('/f', '7', 2)
    expect(files.code(merged)).toBe('BUSY')
    files.put('/f', ['abc', 'def'])
    expect(files.code(replaced)).toBe('BUSY')
    files.open({ type: 'begin-append', path: '/f', leaseMs: 1_000 })
    expect(files.code(files.truncation('/f', 0))).toBe('WRITE_CONFLICT')
  })
})

describe('an append that merges blocks', () => {
  it('is charged only for its new bytes', () => {
    const files = new Files()
    files.put('/d/f', ['123', '456'], { replication: 1 })
    files.apply({ type: 'set-quota', path: '/d', bytes: 7 })
    expect(files.append('/d/f', '7', 2)).toBe('ok')
    expect(files.append('/d/f', '8', 1)).toBe('QUOTA_EXCEEDED')
  })

  it('frees the merged blocks even while the next append is open', () => {
    const files = new Files()
    files.put('/f', [])
    files.append('/f', '1')
    const { blockId } = files.namespace.blocksOf('/f')[0]!
    files.append('/f', '2', 1)
    const { fileId, lease } = files.open({ type: 'begin-append', path: '/f', leaseMs: 1_000 })
    expect(files.namespace.isReferenced(blockId)).toBe(false)
    expect(files.namespace.isReferenced(blockIdOf(fileId, 0, appendWriteId(lease, seededRandom(0))))).toBe(
      true,
    )
  })
})

describe('the seams of an append', () => {
  /** Reads them from a restored namespace, so that they must also have been stored. */
  function seamsOf(files: Files): (Seam | undefined)[] {
    files.restart()
    return files.namespace.blocksOf('/f').map(({ seam }) => seam)
  }

  it('are recorded only in front of a block that continues a record', () => {
    const files = new Files()
    files.put('/f', ['a\n'], { format: 'csv' })
    files.append('/f', 'b,')
    files.append('/f', 'c\n', 0, 'field')
    files.append('/f', 'd\n')
    expect(seamsOf(files)).toEqual([undefined, undefined, 'field', undefined])
  })

  it('stay in front of merged blocks, and vanish between them', () => {
    const files = new Files()
    files.put('/f', ['a,'], { format: 'csv' })
    files.append('/f', '"b', 0, 'field')
    files.append('/f', 'c', 0, 'quoted')
    files.append('/f', '"\n', 2)
    files.append('/f', 'd\n')
    expect(seamsOf(files)).toEqual([undefined, 'field', undefined])
  })

  it('are not recorded in front of the first block, or after the last', () => {
    const files = new Files()
    files.put('/f', [])
    expect(files.append('/f', 'a', 0, 'line')).toBe('ok')
    const { fileId, lease } = files.open({ type: 'begin-append', path: '/f', leaseMs: 1_000 })
    const nothing = { fileId, lease, from: 1, blockCount: 1, blocks: [] }
    expect(files.code({ type: 'commit-append', ...nothing, seam: 'line' })).toBe('ok')
    expect(seamsOf(files)).toEqual([undefined])
  })
})

describe('a hold', () => {
  it.each<[string, (files: Files) => unknown]>([
    ['replaced', files => files.put('/d/f', ['new'])],
    ['removed', files => files.apply({ type: 'rm', path: '/d', recursive: true })],
    ['truncated', files => files.apply(files.truncation('/d/f', 1, true))],
    [
      'deleted with its snapshot',
      files => {
        files.apply({ type: 'create-snapshot', path: '/d', name: 's' })
        files.append('/d/f', '3\n', 1)
        files.apply({ type: 'rm', path: '/d/f' })
        files.apply({ type: 'delete-snapshot', path: '/d', name: 's' })
      },
    ],
  ])('keeps a file that is %s, through restarts, until the last hold ends', (_, change) => {
    const files = new Files()
    const fileId = files.put('/d/f', ['1\n', '2\n'])
    const { blockId } = files.namespace.blocksOf('/d/f')[0]!
    for (const path of ['/s/a', '/s/a', '/s/b']) files.apply({ type: 'hold-files', path, fileIds: [fileId] })
    files.restart()
    change(files)
    files.restart()
    files.apply({ type: 'rm', path: '/s/b' })
    expect(files.textOf(fileId, 4)).toBe('1\n2\n')
    expect(files.namespace.isReferenced(blockId)).toBe(true)
    files.apply({ type: 'rm', path: '/s', recursive: true })
    expect(files.namespace.isReferenced(blockId)).toBe(false)
    expect(files.code({ type: 'hold-files', path: '/s/c', fileIds: [fileId] })).toBe('NOT_FOUND')
    expect(files.namespace.exists('/s')).toBe(false)
  })
})

describe('the stored format', () => {
  it('is written as version 5, and read from version 4 too', () => {
    const files = new Files()
    files.put('/f', ['1\n'])
    const [first, ...rest] = files.namespace.snapshot()
    expect(first).toMatchObject({ version: 5 })
    const namespace = new Namespace({ slotCount: 16 })
    namespace.restore([{ version: 4, timeMs: files.timeMs, term: 1 }, ...rest])
    expect(namespace.blocksOf('/f')).toEqual(files.namespace.blocksOf('/f'))
  })

  it('can be restored from a version 5 fixture', () => {
    const namespace = new Namespace({ slotCount: 16 })
    namespace.restore(
      unpack(readFileSync(new URL('../../../fixtures/names-5/snapshot.msgpack', import.meta.url))),
    )
    namespace.assertInvariants()
    const layout = (path: string): unknown[] =>
      namespace.blocksOf(path).map(({ blockId, sizeBytes, seam }) => [blockId.slice(31, 34), sizeBytes, seam])
    expect(layout('/d/all.csv')).toEqual([
      ['1-0', 4, undefined],
      ['1-1', 2, 'quoted'],
      ['2-0', 4, undefined],
      ['3-3', 1, undefined],
    ])
    expect(layout('/d/.snapshot/s/piece.csv')).toEqual([
      ['2-0', 4, undefined],
      ['2-1', 4, undefined],
    ])
    expect(namespace.trash()).toMatchObject([{ path: '/d/all.csv', sizeBytes: 14 }])
    namespace.apply(
      { type: 'delete-snapshot', path: '/d', name: 's' },
      { index: 100, term: 1, timeMs: 2_000 },
    )
    expect(namespace.blockAt(asFileId('2'.padStart(32, '0')), 5)).toMatchObject({
      block: { offset: 10 },
      start: 1,
    })
  })
})
