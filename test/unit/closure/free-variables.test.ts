import { expect, test } from 'vitest'
import { functionSource } from '../../../src/closure/syntax/function-source.ts'

test.each([
  ['() => import(a, { with: b })', 'a b'],
  ['(p = a) => { var a }', 'a'],
  ['() => { { function a() {} } return a }', 'a'],
  ['() => { using r = a(); for (using s of b) s; return [r, s] }', 'a b s'],
  ['p => { eval("p"); return p + a }', 'eval a'],
  ['() => class C extends a { [b] = c; static { var d = e; d } f = () => [C, d] }', 'a b c e d'],
  ['() => { try {} catch ({ e = a, [b]: f }) { let a; e + f } }', 'a b'],
  ['() => { l: for (let i; ; ) continue l; switch (a) { case b: let a, b } return i }', 'a i'],
  ['m(p) { return { key: p.member, a, [b]: m } }', 'a b m'],
])('the free variables of %s are %s', (text, names) => {
  expect([...functionSource(text).free.uses.keys()]).toEqual(names.split(' '))
})

test('destructuring and loop targets count as assigned, but the object in `e.p` does not', () => {
  const { uses } = functionSource('() => { ({ a, b = c, [d]: e.p, ...f } = g); for ([h] of i) j++ }').free
  expect([...uses].filter(([, use]) => use.assigned).map(([name]) => name)).toEqual(['a', 'b', 'f', 'h', 'j'])
})

test.each([
  ['function (p = arguments[1]) { return () => arguments }', undefined],
  ['() => arguments', 'arguments'],
  ['() => class { [arguments[0]]() {} }', 'arguments'],
])('`arguments` in %s is not a free variable, and the obstacle to serialization is %s', (text, obstacle) => {
  expect(functionSource(text).free).toMatchObject({ obstacle, uses: new Map() })
})
