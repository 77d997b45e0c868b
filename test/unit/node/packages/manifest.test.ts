import { win32 } from 'node:path'
import { expect, test } from 'vitest'
import { parseManifest, sha256, type Manifest } from '../../../../src/node/packages/manifest.ts'

const ARCHIVE = { hash: '0'.repeat(64), sizeBytes: 1, diskBytes: 1, addons: [] }

function parsed(parts: Partial<Manifest>): Manifest {
  const empty = { version: 1, packages: [], archives: [], files: [], links: [], shoal: [], named: [] }
  const bytes = Buffer.from(JSON.stringify({ ...empty, ...parts }))
  return parseManifest(bytes, { hash: sha256(bytes), path: '/manifest' })
}

test('the drives and shares of a manifest from Windows lie below one root', () => {
  const roots = ['C:\\', 'd:\\', '\\\\server\\share\\']
  const { files, cwd } = parsed({ files: roots.map(folder => ({ ...ARCHIVE, folder })), cwd: 'c:\\app' })
  expect([...files.map(({ folder }) => folder), cwd]).toEqual(['/C:', '/D:', '/UNC/server/share', '/C:/app'])
})

test('a folder that a program knows with both cases of its drive is listed once', () => {
  const both = (path: string): string[] => ['c:', 'C:'].map(drive => win32.join(drive, '/', path))
  const { archives, links, shoal } = parsed({
    archives: both('store/a').map(folder => ({ ...ARCHIVE, folder })),
    links: [...both('app/a'), 'c:\\store\\a'].map(path => [path, 'C:\\store\\a']),
    shoal: both('app/shoal'),
  })
  expect(archives.map(({ folder }) => folder)).toEqual(['/C:/store/a'])
  expect([links, shoal]).toEqual([[['/C:/app/a', '/C:/store/a']], ['/C:/app/shoal']])
})

test.for(['C:\\..\\..\\app', '\\\\..\\..\\app', 'C:app', '\\app', '/../app'])(
  'the path %s is refused',
  cwd => {
    expect(() => parsed({ cwd })).toThrow(/not an absolute path/)
  },
)
