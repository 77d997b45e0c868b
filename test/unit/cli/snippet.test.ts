import dayjs from 'dayjs'
import { expect, test } from 'vitest'
import { Evaluator, prepare } from '../../../src/cli/repl/evaluator.ts'
import { shadows } from '../../../src/cli/repl/shadows.ts'
import { IncompleteSnippet } from '../../../src/cli/repl/snippet-parser.ts'
import { disposeResources, LIBRARY_NAMES } from '../../../src/cli/repl/snippet-runtime.ts'
import { snippetOf } from '../../../src/cli/repl/snippet.ts'
import { SNIPPET_CASES } from '../../support/cli/snippet-cases.ts'
import { createLocal } from '../../../src/index.ts'

async function session(...lines: string[]): Promise<unknown> {
  let last: unknown
  for (const [i, line] of ['const later = async value => value', ...lines].entries())
    last = await new Evaluator().run(prepare(`${line}\n`, `REPL${i}`))
  return last
}

test.each(SNIPPET_CASES)('%s', async (_claim, lines, value) => {
  expect(await session(...lines)).toBe(value)
})

test.each([
  '(await later(1)).get(0)',
  '(await later(1))()',
  'const [a] = await later(1)',
  'const { a } = await later(null)',
  'new (await later(1))()',
  'for (const a of await later(1));',
])('the error of %j has no internal name', async source => {
  const error = await session(source).catch((thrown: unknown) => thrown)
  expect(error).toBeInstanceOf(TypeError)
  expect(String(error)).not.toMatch(/shoal|awaited/)
})

test.each(['export interface Shape {', '{ a: 1,\n  b: 2,', '{\n  a: 1,\n  b: ['])(
  '%j is unfinished',
  source => {
    expect(() => prepare(`${source}\n`, 'REPL')).toThrow(IncompleteSnippet)
  },
)

test('a `#!` line is skipped, and a comment may follow an object', async () => {
  expect(await session('#!/usr/bin/env node\n1 + 1')).toBe(2)
  expect(await session('{ a: 1, b: 2 } // Two keys.')).toEqual({ a: 1, b: 2 })
})

test('a `using` that ends a snippet lasts until the session ends', async () => {
  const open = 'await using open = await later({ isOpen: true, [Symbol.dispose]() { this.isOpen = false } });'
  expect(await session(open, 'open.isOpen')).toBe(true)
  expect(await session('using URL = open', 'URL.isOpen')).toBe(true)
  await disposeResources()
  expect(await session('void (URL = global.URL)', 'open.isOpen')).toBe(false)
})

test.each([
  ['WeakRef', 'const wrap = () => new WeakRef({})', 'class WeakRef {}'],
  ['Atomics', 'const isFree = () => Atomics.isLockFree(4)', 'const Atomics = { isLockFree: () => 0 }'],
  ['navigator', 'class Host { cores() { return navigator.hardwareConcurrency } }', 'navigator = { hardwareConcurrency: 0 }'], // prettier-ignore
])('%s cannot be replaced for later code only', async (name, earlier, declaration) => {
  await expect(session(earlier, declaration)).rejects.toMatchObject({
    code: 'SYNTAX_ERROR',
    message: expect.stringMatching(`a function in REPL1 .* global ${name}.*another name`),
  })
  expect(await session(`${name} === globalThis.${name}`)).toBe(true)
  await expect(session(declaration)).rejects.toThrow('another name')
})

test.each([
  ['no function has used it', 'new FinalizationRegistry(() => {})', 'const FinalizationRegistry = 1', 'FinalizationRegistry === 1'],
  ['it is declared first', 'const Reflect = { has: () => 0 }; const has = () => Reflect.has()', 'Reflect = { has: () => 1 }', 'has() === 1'],
  ['the value is of another kind', 'const id = () => process.pid', 'function process(row) { return row }', 'process(id()) > 0'],
  ["it is Node's module", 'const id = () => crypto.randomUUID()', 'import * as crypto from "node:crypto"', 'id() !== crypto.hash("md5", "")'],
  ['the value is the same', 'const now = () => performance.now()', 'import { performance } from "perf_hooks"', 'now() > 0'],
])('a global may be shadowed if %s', async (_, ...lines) => {
  expect(await session(...lines)).toBe(true)
}) // prettier-ignore

test("no export of the package replaces one of Node's globals", () => {
  expect(LIBRARY_NAMES).toContain('count')
  expect(LIBRARY_NAMES.filter(name => shadows.isReserved(name))).toEqual([])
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
])('%j is incomplete and continues on the next line', source => {
  expect(() => snippetOf(`${source}\n`, 'REPL1', shadows)).toThrow(IncompleteSnippet)
})

test.each([
  ['a b', 1, "Expected ';', '}' or <eof>\n  a b\n    ^"],
  ['const a = 1\nlet x = = 2', 2, 'Expression expected\n  let x = = 2\n          ^'],
  ['"text', 1, 'Unterminated string constant\n  "text\n  ^^^^^'],
  [')', 1, 'Expression expected\n  )\n  ^'],
  ['enum A { B }', 1, 'TypeScript enum is not supported in strip-only mode\n  enum A { B }\n  ^^^^^^^^^^^^'],
])('%j is a syntax error in line %d', (source, line, message) => {
  expect(() => snippetOf(`${source}\n`, 'REPL1', shadows)).toThrow(
    expect.objectContaining({ code: 'SYNTAX_ERROR', details: expect.objectContaining({ line }), message: `line ${line}: ${message}` }), // prettier-ignore
  )
})

test.each([
  'null.boom',
  'const a = null.boom',
  'await 1; null.boom',
  'const a: number = await 1, b = null.boom',
  'await 1; await later(await 2); null.boom; 3',
  'await 1\nlet c; const d = (await later(null)).boom',
  'for await (const x of [1]) null.boom',
  'import { sep } from "node:path"; null.boom',
  'import {\n sep } from "node:path"; null.boom',
  'const fetch = await 1; fetch.no.boom',
  'function f() { return null.boom }; await f()',
  '{ a: await 1, b: null.boom }',
])('the stack trace of %j has the line and column of the original input', async source => {
  const lines = source.split('\n')
  const { stack } = await session(source).catch(error => error)
  expect(/REPL1:(\d+:\d+)/.exec(stack)?.[1]).toBe(`${lines.length}:${lines.at(-1).indexOf('boom') + 1}`)
})

test('after an object literal at the prompt, a function can still use a package', async () => {
  await session('{ a: 1, b: 2 }')
  await using mesh = createLocal()
  expect(
    await mesh
      .parallelize(['2025-03-04'])
      .map(day => dayjs(day).month())
      .collect(),
  ).toEqual([2])
})

test('transformed code keeps its line numbers', () => {
  const { code } = snippetOf(
    'import {\n sep } from "node:path"\nconst a: number = 1\nconst b = await a\nb.c.d\n',
    'REPL1',
    shadows,
  )
  expect(code.split('\n')[4]).toContain('b.c.d')
})

test.each([
  ['import { readFileSnyc } from "node:fs"', "line 1: 'node:fs' has no export named 'readFileSnyc'"],
  ['1\nimport { EventEmiter as E } from "events"', "line 2: 'events' has no export named 'EventEmiter'"],
  ['import acorn from "acorn"', "'acorn' has no export named 'default'"],
  ['export { sepp } from "node:path"', "'node:path' has no export named 'sepp'"],
])('%j fails with the name of the missing export', async (line, message) => {
  await expect(session(line)).rejects.toThrow(message)
})

test('a loop that uses no shadowed global is not wrapped in a slow `with` block', () => {
  const loop = 'const from = console.time(); for (;;) new Map().set(Math.random(), Number(from))'
  expect(snippetOf(`const URL = 1; ${loop}`, 'REPL1', shadows).code.match(/with \(/g)).toHaveLength(1)
})
