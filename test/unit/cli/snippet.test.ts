import vm from 'node:vm'
import { expect, test } from 'vitest'
import { IncompleteSnippet, snippetOf } from '../../../src/cli/repl/snippet.ts'
import { SNIPPET_CASES } from '../../support/snippet-cases.ts'

/** As the REPL does it, in a global scope of its own that the lines share. */
async function session(...lines: string[]): Promise<unknown> {
  const context = vm.createContext({ later: async (value: unknown) => await Promise.resolve(value) })
  let last: unknown
  for (const [i, line] of lines.entries()) {
    const { code, isAsync } = snippetOf(`${line}\n`, `REPL${i + 1}`)
    const script = new vm.Script(code, {
      importModuleDynamically: vm.constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
    })
    const result: unknown = script.runInContext(context)
    last = isAsync ? ((await result) as { value?: unknown } | undefined)?.value : result
  }
  return last
}

test.each(SNIPPET_CASES)('%s', async (_claim, lines, value) => {
  expect(await session(...lines)).toBe(value)
})

test.each([
  'foo(',
  'const x = {',
  'const x: number =',
  'mesh.range(10).map((n: number) => {',
  'interface A {',
  'type A = {',
  'class A {\n  x = 1',
  '`text',
  '/* comment',
  'if (a) {',
  'mesh.',
  'const f = async () => {\n  await g()',
])('%j goes on in the next line', source => {
  expect(() => snippetOf(`${source}\n`, 'REPL1')).toThrow(IncompleteSnippet)
})

test.each([
  ['a b', 1, "Expected ';', '}' or <eof>\n  a b\n    ^"],
  ['const a = 1\nlet x = = 2', 2, 'Expression expected\n  let x = = 2\n          ^'],
  ['"text', 1, 'Unterminated string constant\n  "text\n  ^^^^^'],
  [')', 1, 'Expression expected\n  )\n  ^'],
  ['enum A { B }', 1, 'TypeScript enum is not supported in strip-only mode\n  enum A { B }\n  ^^^^^^^^^^^^'],
])('%j is wrong in line %d', (source, line, message) => {
  expect(() => snippetOf(`${source}\n`, 'REPL1')).toThrow(
    expect.objectContaining({ code: 'SYNTAX_ERROR', details: expect.objectContaining({ line }), message: `line ${line}: ${message}` }), // prettier-ignore
  )
})

test('lines keep their numbers, so that errors point to them', () => {
  const { code } = snippetOf(
    'import {\n sep } from "node:path"\nconst a: number = 1\nconst b = await a\nb.c.d\n',
    'REPL1',
  )
  expect(code.split('\n')[4]).toContain('b.c.d')
})
