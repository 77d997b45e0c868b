import crypto from 'node:crypto'
import { createRequire } from 'node:module'
import { expect, onTestFinished, test, vi } from 'vitest'
import { capture, deserializeClosure, encodeClosure } from '../../../src/closure/index.ts'
import { withoutCounters } from '../../../src/closure/coverage-counters.ts'

function rebuilt(fn: Function): Function {
  return deserializeClosure(encodeClosure(capture(fn)))
}

test('coverage counters are not captured, and cause no warning', () => {
  const counts = { s: { 0: 0 }, b: { 0: { 0: 0, 1: 0 } } }
  // Istanbul's function replaces itself when it is first called.
  let cov_1x = (): typeof counts => (cov_1x = () => counts)()
  const rate = 3
  const fn = (n: number): number => {
    const product = (cov_1x().s[0]++, n * rate)
    return n > 0 ? (cov_1x().b[0][0]++, product) : (cov_1x().b[0][1]++, 0)
  }
  const { warnings, nodes } = capture(fn)
  expect([warnings, nodes.length, rebuilt(fn)(2)]).toEqual([[], 1, 6])
})

test.each([
  ['m() { cov_a().f[0]++; return 1 }', 'm() {                 return 1 }'],
  ['function () { return (cov_a().s[1]++,\n1) }', 'function () { return (               \n1) }'],
  ['export const a = (cov_a().s[0]++, 1)', 'export const a = (                1)'],
  ['() => { cov_a.s[0]++; return "cov_a().s[0]++" }', '() => { cov_a.s[0]++; return "cov_a().s[0]++" }'],
])('without its counters, %j keeps its positions', (text, expected) => {
  expect(withoutCounters(text)).toBe(expected)
})

test('require() in a function is refused with the advice to import', () => {
  const require = createRequire(import.meta.url)
  expect(() => capture(() => require('node:path'))).toThrow('import it at the top of the file')
})

test("of Babel's copy of a module, only the exports in use are captured", () => {
  const _crypto = { __proto__: null, default: crypto, ...crypto }
  expect(rebuilt(() => _crypto.hash('md5', '4'))()).toBe('a87ff679a2f3e71d9181a67b7542122c')
})

test('a mocked global causes a warning', () => {
  const spy = vi.spyOn(globalThis, 'fetch')
  onTestFinished(() => spy.mockRestore())
  expect(capture(() => fetch).warnings).toEqual([expect.stringContaining('the test has mocked fetch')])
})

test.each([
  ['fake timers', () => vi.useFakeTimers()],
  ['a fake date', () => vi.setSystemTime(0)],
])('with %s, only a function that reads the clock causes a warning', (_, fake) => {
  const readers = [() => new Date().getFullYear(), () => Date.now(), () => Date()]
  expect(readers.flatMap(fn => capture(fn).warnings)).toEqual([])
  fake()
  onTestFinished(() => void vi.useRealTimers())
  for (const fn of readers)
    expect(capture(fn).warnings).toEqual([expect.stringContaining('the test has mocked the clock of Date')])
  expect(capture((text: string) => [new Date(text), Date.parse(text)]).warnings).toEqual([])
})

test('performance.now() under fake timers causes a warning', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  expect(capture(() => performance.now()).warnings).toEqual([
    expect.stringContaining('the test has mocked the clock of performance'),
  ])
})
