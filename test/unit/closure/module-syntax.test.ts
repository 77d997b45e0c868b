import { expect, test } from 'vitest'
import { ModuleSyntax } from '../../../src/closure/syntax/module-syntax.ts'

test.each([
  ['./a%20b.txt', ['./a b.txt']],
  ['./100%.txt', ['./100%.txt']],
  ['./100%de.txt', []],
])('a module with the URL %s names the files %j', (url, files) => {
  expect(new ModuleSyntax(`export const f = () => new URL('${url}', import.meta.url)`).files).toEqual(files)
})
