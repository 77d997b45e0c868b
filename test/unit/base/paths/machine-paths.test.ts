import { posix, win32 } from 'node:path'
import { expect, test } from 'vitest'
import { escapeGlob, isPattern, unescapeGlob } from '../../../../src/base/paths/glob.ts'
import {
  forbiddenCharacter,
  pathAfterSlashes,
  pathAtOrigin,
  portableBelow,
  portablePath,
  rootedPath,
  slashed,
  slashedPattern,
  slashedSource,
} from '../../../../src/base/paths/machine-paths.ts'

const raw = String.raw

test.for([
  [raw`C:\app\node_modules\@a\b`, '/C:/app/node_modules/@a/b'],
  [raw`c:\App/lib`, '/C:/App/lib'],
  ['D:\\', '/D:'],
  [raw`\\?\C:\app`, '/C:/app'],
  [raw`\\Server\Share\App`, '/UNC/server/share/App'],
  [raw`\\?\UNC\server\share\app`, '/UNC/server/share/app'],
  ['\\\\server\\share\\', '/UNC/server/share'],
  [raw`/home/a\b/`, raw`/home/a\b/`],
  ['C:app', 'C:app'],
] as const)('the portable path of %s is %s', ([path, portable]) => {
  expect(portablePath(path)).toBe(portable)
  expect(portablePath(portable)).toBe(portable)
})

test.for([
  ['file:///c:/my%20app/lib.js?v=1', raw`c:\my app\lib.js`],
  ['file://server/share/lib.js', raw`\\server\share\lib.js`],
  ['file:///home/my%20app/lib.js', '/home/my app/lib.js'],
] as const)('the URL %s meant %s', ([url, path]) => {
  expect(pathAtOrigin(url)).toBe(path)
})

test('a backslash is a separator only on Windows', () => {
  expect([win32, posix].map(system => slashed(raw`a\b`, system))).toEqual(['a/b', raw`a\b`])
  expect([raw`C:\p`, '/p'].map(folder => portableBelow(folder, raw`a\b`))).toEqual(['a/b', raw`a\b`])
  expect(slashedPattern(raw`a\*`, posix)).toBe(raw`a\*`)
})

test.for([
  ['/C:/data/a.csv', 'C:/data/a.csv', '/C:/data/a.csv'],
  ['localhost/C:', 'C:/', '/C:'],
  [raw`C:\data`, raw`C:\data`, undefined],
  ['server/share/a.csv', '//server/share/a.csv', undefined],
  ['', undefined, undefined],
] as const)('file://%s is %s on Windows, and %s elsewhere', ([rest, ...paths]) => {
  expect([win32, posix].map(system => pathAfterSlashes(rest, system))).toEqual(paths)
})

test.for([
  [raw`data\a.csv`, 'data/a.csv'],
  [raw`C:\data\**\*.csv`, 'C:/data/**/*.csv'],
  [raw`data\?.csv`, 'data/?.csv'],
  [raw`data\[0-9].csv`, 'data/[0-9].csv'],
  [raw`data\{a,b}.csv`, 'data/{a,b}.csv'],
  [raw`data\a\[1\]\,b.csv`, raw`data/a\[1\]\,b.csv`],
  [raw`\\server\share\*`, '//server/share/*'],
] as const)('on Windows, the pattern %s is %s', ([given, pattern]) => {
  expect(slashedPattern(given, win32)).toBe(pattern)
})

test.for([raw`C:\[old]\{1}\a.csv`, raw`data\[a\b].csv`, raw`\\server\share\a[1].csv`])(
  'on Windows, the escaped path %s matches only itself',
  path => {
    const pattern = slashedPattern(escapeGlob(path), win32)
    expect([isPattern(pattern), win32.normalize(unescapeGlob(pattern))]).toEqual([false, path])
  },
)

test.for([
  ['c:/app', 'in/*.csv', '/C:/app/in/*.csv'],
  ['c:/app', '../../in/', '/C:/in/'],
  ['c:/app', '/in', '/C:/in'],
  ['c:/app', '/d:/in', '/D:/in'],
  ['//server/share', 'D:/in', '/D:/in'],
  ['//server/share', 'in', undefined],
  ['c:/app', '//server/share/in', undefined],
] as const)('on Windows in %s, %s is %s', ([cwd, path, rooted]) => {
  expect(rootedPath(cwd, path, win32)).toBe(rooted)
})

test('on Windows, only the backslashes of local sources become slashes', () => {
  const sources = [raw`file:C:\t`, 'file:///t', raw`/in/mesh\*`].map(source => slashedSource(source, win32))
  expect(sources).toEqual(['file:C:/t', 'file:///t', raw`/in/mesh\*`])
})

test('only Windows forbids characters in names', () => {
  const names = [raw`..\a`, '12:00.csv', 'a\n', 'dir/né [1].csv']
  expect(names.map(name => forbiddenCharacter(name, win32))).toEqual(['\\', ':', '\n', undefined])
  expect(names.flatMap(name => forbiddenCharacter(name, posix) ?? [])).toEqual([])
})
