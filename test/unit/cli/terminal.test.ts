import { execFileSync } from 'node:child_process'
import { stripVTControlCharacters } from 'node:util'
import { expect, test } from 'vitest'
import { ShoalError } from '../../../src/base/errors.ts'
import { describeError } from '../../../src/cli/terminal/error-report.ts'
import { asOneLine, forTerminal, withOwnColors } from '../../../src/cli/terminal/own-colors.ts'
import { table } from '../../../src/cli/terminal/table.ts'

const RED = '\x1b[31m'

test("only the command's own colours pass, and the same code in a name is escaped", () => {
  const text = `${withOwnColors(RED)}a${RED}\r\n\tb`
  expect(forTerminal(text)).toBe(`${RED}a\\x1b[31m\\r\n\tb`)
  expect(forTerminal(asOneLine(text))).toBe(`${RED}a\\x1b[31m\\r\\n\\tb`)
})

test('JSON keeps its value, and loses all control characters', () => {
  const all = String.fromCharCode(...Array.from({ length: 256 }, (_, code) => code))
  const printed = forTerminal(JSON.stringify(all))
  expect(JSON.parse(printed)).toBe(all)
  expect(printed).not.toMatch(/\p{Cc}/u)
})

test('a table aligns its cells as they are shown', () => {
  const rows = [
    ['a\n\x07', 'x'],
    [withOwnColors(`${RED}b`), 'y'],
  ]
  const lines = forTerminal(
    table(rows, [
      ['A', ([a]) => a],
      ['B', ([, b]) => b],
    ]),
  ).split('\n')
  expect(lines.slice(1)).toEqual(['a\\n\\x07  x', `${RED}b        y`])
})

test('a failed assertion is reported without its colours', () => {
  const error = Object.assign(new Error(`${RED}- expected`), { name: 'AssertionError' })
  expect(describeError(error)).toContain('AssertionError: - expected')
})

test('a line break in the path of an error is escaped', () => {
  const error = new ShoalError('NOT_FOUND', { path: '/a\nb' }, '/a\nb does not exist\nadvice')
  expect(describeError(error)).toContain('/a\\nb does not exist\nadvice')
})

test('a table pads wide characters by their width, and takes more rows than a call has arguments', () => {
  const columns = [
    ['NAME', ([name]) => name],
    ['N', ([, n]) => n, 'right'],
  ]
  const linesOf = rows => stripVTControlCharacters(table(rows, columns, { width: 80 })).split('\n')
  expect(
    linesOf([
      ['東京都', 1],
      ['a', 100],
    ]),
  ).toEqual(['NAME      N', '東京都    1', 'a       100'])
  expect(linesOf(Array.from({ length: 150_000 }, (_, n) => ['a', n])).at(-1)).toBe('a     149999')
})

test('a table loads string-width only for a cell that needs it', () => {
  const program = `
    import { registerHooks } from 'node:module'
    let isLoaded = false
    registerHooks({ resolve: (name, context, next) => ((isLoaded ||= name === 'string-width'), next(name, context)) })
    const { table } = await import(${JSON.stringify(new URL('../../../src/cli/terminal/table.ts', import.meta.url))})
    process.stdout.write(['×3', '東京都'].map(cell => (table([cell], [['A', String]]), isLoaded)).join())`
  expect(execFileSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' })).toBe(
    'false,true',
  )
})
