import { readFileSync } from 'node:fs'
import { stripVTControlCharacters } from 'node:util'
import { afterEach, expect, test, vi } from 'vitest'
import { brokenClaims, CLAIMS } from '../../../../scripts/lecture/claims.ts'
import { readNotebook } from '../../../../scripts/lecture/notebook-file.ts'
import { notebookPath } from '../../../../scripts/lecture/run-notebook.ts'
import { CellOutput } from '../../../../src/cli/notebook/cell/cell-output.ts'
import { completenessOf, sourceOf } from '../../../../src/cli/notebook/cell/cell-source.ts'
import { failureOf } from '../../../../src/cli/notebook/cell/traceback.ts'
import { History } from '../../../../src/cli/notebook/history.ts'

afterEach(() => vi.useRealTimers())

function recorded() {
  vi.useFakeTimers()
  const sent = []
  const text = name => sent.flatMap(each => (each.name === name ? each.text : [])).join('')
  return { sent, text, output: new CellOutput((type, content) => sent.push({ type, ...content })) }
}

test('the first output is sent immediately, and a flood of output is batched into few messages', () => {
  const { output, sent, text } = recorded()
  output.write('stdout', 'a')
  expect(text('stdout')).toBe('a')
  for (let i = 0; i < 10_000; i++) output.write(i % 2 === 0 ? 'stdout' : 'stderr', 'a')
  vi.advanceTimersByTime(50)
  expect([text('stdout').length, text('stderr').length]).toEqual([5_001, 5_000])
  expect(sent.length).toBeLessThan(30)
})

test('output over 1 MiB is truncated at a character boundary, and the omitted size is reported', () => {
  const { output, text } = recorded()
  output.write('stdout', '€'.repeat(2 ** 20))
  output.write('stdout', 'more')
  output.end()
  expect(text('stdout')).toBe('€'.repeat(349_525))
  expect(text('stderr')).toContain('2.0 MiB of text left out')
})

test('displayed values over the limit are dropped and counted, until the cell is cleared', () => {
  const { output, sent, text } = recorded()
  for (let i = 0; i < 503; i++) output.display({ 'text/plain': 'a' })
  output.end()
  expect(text('stderr')).toContain('3 values left out')
  output.clear()
  output.display({ 'text/plain': 'a' })
  expect(sent.filter(({ type }) => type === 'display_data')).toHaveLength(501)
})

test.each([
  ['// look\r\n!ls \\\r\n -l\r\n\r\n! pwd\r\n', { commands: ['ls  -l', 'pwd'] }],
  ['\n.sql select 1\nfrom t\n', { name: 'sql', argument: 'select 1\nfrom t' }],
  ['.5 + 1', { type: 'code' }],
  ['!(1 > 2)', { type: 'code' }],
  ['function process(row) {}', { type: 'code' }],
])('the cell %j is parsed as %j', (text, source) => {
  expect(sourceOf(text, 'In[1]')).toMatchObject(source)
})

test.each([
  ['!ls\nconst a = 1', 'move `const a = 1` to another cell'],
  ['%time 1', '.help'],
  ['f(1,', 'still open'],
])('the cell %j is rejected', (text, message) => {
  expect(() => sourceOf(text, 'In[1]')).toThrow(message)
})

test('completenessOf classifies a cell as complete, incomplete or invalid', () => {
  expect(['1', '!ls (', 'f(', 'a b'].map(text => completenessOf(text).status)).toEqual([
    'complete',
    'complete',
    'incomplete',
    'invalid',
  ])
})

test('a traceback shows each line of user code once, and no internal frames', () => {
  const error = new TypeError('no', { cause: 'why' })
  const frames = ['g (file:///work.mjs:3:1)', 'f (In[1]:2:5)', 'f (In[1]:2:9)', 'run (node:vm:1:1)']
  error.stack = ['TypeError: no', ...frames].join('\n    at ')
  expect(failureOf(error, count => ['', 'a\n  b()'][count]).traceback.map(stripVTControlCharacters)).toEqual([
    'TypeError: no',
    '  file:///work.mjs, line 3',
    '  In[1], line 2:  b()',
    'caused by: why',
  ])
})

test.each([
  [{ hist_access_type: 'tail', n: 2 }, [2, 3]],
  [{ hist_access_type: 'range', start: 1, stop: 3 }, [1, 2]],
  [{ hist_access_type: 'search', pattern: 'a[?*', unique: true }, [3]],
])('the history request %j returns the matching cells', (request, counts) => {
  const history = new History()
  for (const code of ['a[0]', 'b', 'a[0]']) history.add(code)
  expect(history.find(request).map(([, count]) => count)).toEqual(counts)
})

test.each(Object.keys(CLAIMS))(
  'the saved outputs of %s match its claims, and reveal nothing about the machine',
  async name => {
    const notebook = await readNotebook(notebookPath(name))
    expect(brokenClaims(name, notebook)).toEqual([])
    expect(brokenClaims(name, { cells: [] })).toHaveLength(Object.keys(CLAIMS[name]).length)
    expect(readFileSync(notebookPath(name), 'utf8')).not.toMatch(
      /\/(?:tmp|home|Users)\/|127\.0\.0\.1|12D3|process \d/,
    )
  },
)
