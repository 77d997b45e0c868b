import { expect, test } from 'vitest'
import { join } from 'node:path'
import { entryFile } from '../../../src/closure/packages/package-files.ts'

const exports = {
  '.': { node: { require: './required.js' }, default: './default.js' },
  './*.json': './data/*.json',
  './lib/*': './dist/*',
  './c++/*': './native/*',
  './tools/*': './tools/*.js',
  './tools/*.js': './tools/*.js',
}

test.each([
  ['a nested condition without a match falls through', '.', 'default.js'],
  ['the longest prefix wins over the longest key', './lib/a.json', 'dist/a.json'],
  ['the longest key wins when prefixes are equal', './tools/a.js', 'tools/a.js'],
  ['a pattern is not a regular expression', './c++/a', 'native/a'],
])('exports resolve as in Node: %s', (_, subpath, file) => {
  expect(entryFile('root', { name: 'p', version: '1.0.0', exports }, subpath, 'import')).toBe(
    join('root', file),
  )
})
