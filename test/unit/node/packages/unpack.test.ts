import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { createSync, WriteEntry } from 'tar'
import { expect, test } from 'vitest'
import { DiskLedger } from '../../../../src/node/packages/disk-ledger.machine.ts'
import { parseManifest, sha256 } from '../../../../src/node/packages/manifest.ts'
import { extract, layOut } from '../../../../src/node/packages/unpack.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

test.each([
  ['leaves its folder', new WriteEntry({ path: '../outside' }, 'x')],
  ['not a regular file', new WriteEntry({ path: 'up', type: 'SymbolicLink', linkpath: '..' })],
  ['not a regular file', new WriteEntry({ path: 'same', type: 'Link', linkpath: '../archive' })],
  ['larger than its manifest', new WriteEntry({ path: 'large' }, 'x'.repeat(101))],
])('an archive is refused: %s', async (reason, entry) => {
  await using temp = await tempFolder('unpack')
  const bytes = Buffer.concat([...createSync({ preservePaths: true }, [entry])])
  const [file, folder] = [join(temp.path, 'archive'), join(temp.path, 'unpacked')]
  writeFileSync(file, bytes)
  await expect(extract({ file, folder, hash: sha256(bytes), bytesMax: 100 })).rejects.toThrow(reason)
  expect(readdirSync(temp.path, { recursive: true, encoding: 'utf8' }).sort()).toEqual([
    'archive',
    'unpacked',
  ])
})

test('layOut never writes through a symlink or outside its folder', async () => {
  await using temp = await tempFolder('layout')
  const [outside, unpacked] = [join(temp.path, 'outside'), join(temp.path, 'unpacked')]
  for (const folder of [outside, unpacked]) mkdirSync(folder)
  writeFileSync(join(unpacked, 'file'), 'x')
  const link: [string, string] = ['a', outside]
  const layouts: Partial<Parameters<typeof layOut>[0]>[] = [
    { links: [link], archives: [['a', unpacked]] },
    { links: [link], folders: ['a/b'] },
    { links: [link, ['a/b', unpacked]] },
    { archives: [['../outside', unpacked]] },
    { links: [['../outside/b', unpacked]] },
  ]
  for (const [index, layout] of layouts.entries()) {
    const folder = join(temp.path, `layout-${index}`)
    expect(() => layOut({ folder, archives: [], folders: [], links: [], ...layout })).toThrow(
      /EEXIST|leaves its folder/,
    )
  }
  expect(readdirSync(outside)).toEqual([])
})

test('a manifest is rejected unless its paths are absolute and normalized and its hash matches', () => {
  const parse = (cwd: string, hash?: string): unknown => {
    const bytes = Buffer.from(
      JSON.stringify({
        version: 1,
        packages: [],
        archives: [],
        files: [],
        links: [],
        shoal: [],
        named: [],
        cwd,
      }),
    )
    return parseManifest(bytes, { hash: hash ?? sha256(bytes), path: '/manifest' })
  }
  expect(parse('/a/b')).toMatchObject({ cwd: '/a/b' })
  for (const cwd of ['a', '/a/../..', '/a\0']) expect(() => parse(cwd)).toThrow('not an absolute path')
  expect(() => parse('/a', sha256(''))).toThrow('does not match its hash')
})

test('the ledger evicts the least recently used bundle, but not archives that other bundles share', () => {
  const ledger = new DiskLedger({ bytesMax: 3, bundlesMax: 10 })
  const use = (key: string): unknown => {
    const eviction = ledger.hold(
      key,
      new Map([
        ['shared', 1],
        [key, 1],
      ]),
    )
    ledger.release(key)
    return eviction
  }
  for (const key of ['a', 'b', 'a']) expect(use(key)).toEqual({ bundles: [], archives: [] })
  expect(use('c')).toEqual({ bundles: ['b'], archives: ['b'] })
})

test('the ledger stays within its limits, and never evicts a bundle or archive in use', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.boolean(), fc.subarray(['a', 'bb', 'ccc', 'dddd']))), steps => {
      const ledger = new DiskLedger({ bytesMax: 7, bundlesMax: 3 })
      const held: string[][] = []
      for (const [isHold, hashes] of steps) {
        if (!isHold && held.length > 0) ledger.release(held.shift()!.join())
        const eviction = isHold
          ? ledger.hold(hashes.join(), new Map(hashes.map(hash => [hash, hash.length])))
          : undefined
        if (eviction !== undefined) held.push(hashes)
        expect(held.filter(each => eviction?.bundles.includes(each.join()))).toEqual([])
        expect(held.flat().filter(hash => eviction?.archives.includes(hash))).toEqual([])
        ledger.assertInvariants()
      }
    }),
  )
})
