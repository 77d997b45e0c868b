import { globSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { LIBRARY_ROOT, libraryModule, libraryUrl } from '../../../src/closure/own-library.ts'

test.for(['bin/library.js', 'bin/library.cjs', 'src/index.ts', 'src/cli/**/job-library.ts'])(
  "%s, which 'shoal' can resolve to, is stored as index",
  pattern => {
    expect(globSync(join(LIBRARY_ROOT, pattern)).map(libraryModule)).toEqual(['index'])
  },
)

test('index is the public entry point', () => {
  expect(libraryUrl('index')).toBe(new URL('../../../src/index.ts', import.meta.url).href)
})

test('a library path that this release lacks fails with the path and a suggested fix', () => {
  expect(() => libraryUrl('rdd/codec/index')).toThrow(
    expect.objectContaining({
      code: 'PACKAGE_MISSING',
      message: expect.stringMatching(/"rdd\/codec\/index".*import from 'shoal'/),
    }),
  )
})
