import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { escapeOf, isContinuedBy } from '../../../src/cli/repl/input/continuation.ts'
import { PipedLines } from '../../../src/cli/repl/input/piped-lines.ts'

const isCommand = (name: string): boolean => ['sql', 'status'].includes(name)

test.each<[lines: string, isContinued: boolean | undefined]>([
  ['  .map(f)', true],
  ['.length', true],
  ['  ?.first', true],
  ['  ? 1', true],
  ['else b()', true],
  [`  .sql('select 1')`, true],
  ['  .status()', true],
  ['\n  // Only the even ones.\n  /* a\n  b */ .filter(f)', true],
  ['.sql select 1', false],
  ['.status', false],
  ['  .status', true],
  ['  .sql select 1', false],
  ['.5 + 1', false],
  ['elsewhere()', false],
  ...[
    '+ 1',
    '- 1',
    '* 2',
    '/ 2',
    ', b',
    '=== 1',
    '< 1',
    'in b',
    '= 1',
    '[1, 2]',
    '(async () => {',
    '`text',
  ].map((line): [string, boolean] => [line, true]),
  ...['++b', '!b', ';[1, 2]', '{', 'const b: B = {', 'interface B {', 'let b = = 1'].map(
    (line): [string, boolean] => [line, false],
  ),
  ['// .map(f)\nnext()', false],
  ['\n// A comment.', undefined],
  ['/*\n.map(f)', undefined],
])('whether %j continues the line before is %s', (lines, isContinued) => {
  expect(isContinuedBy('a\n', lines.split('\n'), isCommand)).toBe(isContinued)
})

test.each<[source: string, line: string, isContinued: boolean]>([
  ['const a: number = 1', '  + 2', true],
  ['export default 1', '  + 2', true],
  ['const a = 1;', '[1, 2]', false],
  ['const a = 1;', '  .status', false],
  ['  const a = b', '  .status', false],
  ['function f() {}', '(f)()', false],
  [`import a from 'a'`, '[1, 2]', false],
  ['// A comment.', '-1', false],
  ['function f(a: number): void', '{', true],
  ['type A = B', '  | C', true],
  ['{ a: 1, b: 2 }', '  .a', true],
  ['let a = = 1', 'b()', false],
])('whether %j is continued by %j is %s', (source, line, isContinued) => {
  expect(isContinuedBy(`${source}\n`, [line], isCommand)).toBe(isContinued)
})

test.each<[source: string, name: string | undefined]>([
  ['[1,\n.break\n', 'break'],
  ['function a() {\n.help count\n', 'help'],
  ['f(a\n  .exit\n', undefined],
  ['f(a\n.clear()\n', undefined],
  ['`text\n.exit\n', undefined],
  ['/*\n.exit\n', undefined],
])('the command that leaves %j is %s', (source, name) => {
  expect(escapeOf(source, false)?.name).toBe(name)
})

test('a pipe is read to the end of a line that has begun, but a writer that waits gets its result', async () => {
  const pipe = new PassThrough()
  const lines = new PipedLines(pipe, isCommand)
  pipe.write('words\r\n  ')
  expect(await lines.next()).toBe('words\n')
  const isContinued = lines.isContinued('words\n')
  pipe.write('.count()\n')
  expect([await isContinued, await lines.next()]).toEqual([true, '  .count()\n'])
  expect(await lines.isContinued('words.count()\n')).toBe(false)
  pipe.end('last')
  expect([await lines.next(), await lines.next()]).toEqual(['last\n', undefined])
})
