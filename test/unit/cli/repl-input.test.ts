import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { isContinuedBy } from '../../../src/cli/repl/input/continuation.ts'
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
  ['  .status', false],
  ['.5 + 1', false],
  ['elsewhere()', false],
  ['[1, 2]', false],
  ['// .map(f)\nnext()', false],
  ['\n// A comment.', undefined],
  ['/*\n.map(f)', undefined],
])('whether %j continues the line before is %s', (lines, isContinued) => {
  expect(isContinuedBy(lines.split('\n'), isCommand)).toBe(isContinued)
})

test('a pipe is read to the end of a line that has begun, but a writer that waits gets its result', async () => {
  const pipe = new PassThrough()
  const lines = new PipedLines(pipe, isCommand)
  pipe.write('words\r\n  ')
  expect(await lines.next()).toBe('words\n')
  const isContinued = lines.isContinued()
  pipe.write('.count()\n')
  expect([await isContinued, await lines.next()]).toEqual([true, '  .count()\n'])
  expect(await lines.isContinued()).toBe(false)
  pipe.end('last')
  expect([await lines.next(), await lines.next()]).toEqual(['last\n', undefined])
})
