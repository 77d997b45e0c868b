import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { isPattern, nameMatcher, expandBraces, unescapeGlob } from '../../../../src/base/paths/glob.ts'

/** Reference implementation: translates the pattern to a regular expression. */
function asExpression(pattern: string): RegExp {
  const body = pattern.replaceAll(/[*?.]/g, sign => ({ '*': '[^]*', '?': '[^]', '.': '\\.' })[sign] ?? sign)
  return new RegExp(`^${body}$`, 'u')
}

describe('nameMatcher', () => {
  it.each([
    ['*.csv', ['a.csv', '.csv'], ['a.csv.gz', 'csv']],
    ['part-?????', ['part-00001'], ['part-1', 'part-000001']],
    ['[a-c]x', ['ax', 'bx', 'cx'], ['dx', 'x', '-x']],
    ['[^a-c]x', ['dx', '^x'], ['ax']],
    ['[!a]', ['b', '!'], ['a', '']],
    ['[]a]', [']', 'a'], ['b']],
    ['[a-]', ['a', '-'], ['b']],
    ['\\*', ['*'], ['a', '\\*']],
    ['[\\]]', [']'], ['\\']],
    ['*', ['', 'a', '.hidden', '😀'], []],
    ['?', ['😀', 'ä'], ['ab']],
  ])('%s', (pattern, fitting, others) => {
    const fits = nameMatcher(pattern)
    for (const name of fitting) expect(fits(name), name).toBe(true)
    for (const name of others) expect(fits(name), name).toBe(false)
  })

  it('agrees with the equivalent regular expression', async () => {
    const text = fc.string({ unit: fc.constantFrom('a', 'b', '.', '*', '?'), maxLength: 12 })
    const name = fc.string({ unit: fc.constantFrom('a', 'b', '.'), maxLength: 12 })
    await fc.assert(
      fc.property(text, name, (pattern, candidate) => {
        expect(nameMatcher(pattern)(candidate)).toBe(asExpression(pattern).test(candidate))
      }),
      { numRuns: 2_000 },
    )
  })

  it('finishes on a pattern that would cause catastrophic backtracking', () => {
    expect(nameMatcher(`${'*a'.repeat(100)}*b`)('a'.repeat(255))).toBe(false)
  })

  it('rejects an unclosed bracket or brace, and explains how to escape it', () => {
    expect(() => nameMatcher('[ab')).toThrow(/not closed.*\\\[/)
    expect(() => expandBraces('/a{b,c')).toThrow(/not closed.*\\\{/)
  })
})

describe('braces', () => {
  it.each([
    ['/a', ['/a']],
    ['/{a,b}', ['/a', '/b']],
    ['/{a,b}{1,2}', ['/a1', '/a2', '/b1', '/b2']],
    ['/x{/a,/b/c,}', ['/x/a', '/x/b/c', '/x']],
    ['/{a,{b,c}d}', ['/a', '/bd', '/cd']],
    ['/\\{a,b\\}', ['/\\{a,b\\}']],
  ])('%s', (pattern, expected) => expect(expandBraces(pattern)).toEqual(expected))

  it('have limits on the number and total size of expansions', () => {
    expect(() => expandBraces('/{a,b}{a,b}{a,b}{a,b}{a,b}{a,b}{a,b}{a,b}{a,b}{a,b}{a,b}')).toThrow(
      /more than 1000/,
    )
    expect(() => expandBraces(`/${'{a}'.repeat(5_000)}`)).toThrow(/expand to too much text/)
    const names = Array.from({ length: 1_000 }, (_, i) => `${i}`.padEnd(255, 'x'))
    expect(expandBraces(`/${'folder/'.repeat(100)}{${names.join()}}`)).toHaveLength(1_000)
  })
})

it('a path whose wildcards are escaped is not a pattern', () => {
  expect(['/a*', '/a?', '/[a]', '/{a}'].map(isPattern)).toEqual([true, true, true, true])
  expect(isPattern('/a\\*b')).toBe(false)
  expect(unescapeGlob('/a\\*b\\\\')).toBe('/a*b\\')
})
