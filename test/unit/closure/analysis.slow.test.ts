import { describe, expect, test } from 'vitest'
import { analyze } from '../../../src/closure/analysis/analyze.ts'
import { FUNCTIONS, METHODS } from '../../../src/closure/analysis/built-ins.ts'
import { fieldsOf, NOTHING, printNeed, readerOf, WHOLE, within } from '../../../src/closure/analysis/need.ts'
import { LEVELS } from '../../../src/closure/analysis/values.ts'
import { capture, encodeClosure } from '../../../src/closure/index.ts'

/** The value of a script's last expression. Sources are text, so that no compiler changes them. */
// oxlint-disable-next-line no-eval
const evaluated = script => (0, eval)(`'use strict';${script}`)

function analysisOf(script, level = LEVELS.own) {
  const bytes = encodeClosure(capture(evaluated(script), { operator: 'map' }))
  const analysis = analyze(
    { kind: 'closure', bytes, links: undefined, pure: [] },
    { arity: 1, level, areCapturesConstant: true },
  )
  analysis.assertInvariants()
  return analysis
}

const fieldsRead = (script, result = WHOLE) => fieldsOf(analysisOf(script).demand(result).args[0])?.join(' ')

describe('the fields that a function reads', () => {
  test.each([
    ['r => r.a + r["b"]', 'a b'],
    ['({ a, b: { c }, d = 1 }) => a + c + d', 'a b d'],
    ['r => r.a ? r.b : r?.c ?? 0', 'a b c'],
    ['r => { let x = r; for (let i = 0; i < 3; i++) x = { ...x, n: x.a }; return x.b }', 'a b'],
    ['r => { const box = {}; box.row = r; return box.row.a }', 'a'],
    [
      'r => { switch (r.a) { case 1: return r.b; default: try { return r.c.d } catch { return 0 } } }',
      'a b c',
    ],
    ['const names = ["a", "b"]; r => names.map(name => r[name])', 'a b'],
    ['const net = r => r.a * tax(r); function tax({ b }) { return b }; r => net(r)', 'a b'],
    ['const lib = { rate: 2, net(r) { return r.a * this.rate } }; r => lib.net(r)', 'a'],
    ['const depth = (r, n) => n > 0 ? depth(r, n - 1) : r.a; r => depth(r, 3)', 'a'],
    ['r => "a" in r && Object.hasOwn(r, "b") && r.hasOwnProperty("c") && r != null', 'a b c'],
    ['r => [r, r].sort((x, y) => x.a - y.a).filter(x => x.b).reduce((sum, x) => sum + x.c, 0)', 'a b c'],
    ['r => { const pair = [r, 0]; pair.reverse(); return pair[1].a }', 'a'],
    ['r => { r.n = r.a; delete r.b; return 1 }', 'a b'],
    ['r => Object.assign({}, r, { n: 1 }).a', 'a'],
    ['r => { let node = r; while (node.next) node = node.next; return node.a }', 'a next'],
    ['(function* (r) { yield r.a; yield* r.b })', 'a b'],
    ['r => 1', ''],
    ['const save = async id => {}; r => save(r.a).then(() => r.b)', 'a b'],
    ['const listOf = (rows, fn) => Array.from(rows, fn); r => listOf([r])[0].a', 'a'],
    ['r => { const byName = []; byName[r.a] = r; return byName.first.b }', 'a b'],
  ])('%s reads %j', (script, fields) => expect(fieldsRead(script)).toBe(fields))

  test.each([
    'r => r',
    'r => JSON.stringify(r)',
    'r => `${r}`',
    'r => Object.keys(r).length',
    'r => { for (const key in r) return key }',
    'r => r[r.name]',
    '({ a, ...rest }) => rest',
    'r => console.log(r)',
    'r => r.method()',
    'const load = async row => ({ row }); r => load(r).then(({ row }) => row.a)',
    'r => ({ ...r, get n() { return this.a } }).n',
    '(function () { return arguments[0].a })',
    'let last; r => { last = r }',
    'const seen = []; r => { seen.push(r) }',
    'r => { r.self.inner = r; return 1 }',
    'r => { const byId = {}; byId[r.id] = r; return byId.a }',
    'class Box { constructor(r) { this.r = r } }; r => new Box(r).r.a',
    'const pick = { name: "a" }; r => { pick.name = r.b; return r[pick.name] }',
    'r => { try { throw r } catch (caught) { return caught.a } }',
  ])('%s needs the whole row', script => expect(fieldsRead(script)).toBeUndefined())

  test('depend on what is read of its result', () => {
    const script = 'r => ({ ...r, net: r.a, copy: r })'
    expect(fieldsRead(script, NOTHING)).toBe('a')
    expect(fieldsRead(script, within('b', WHOLE))).toBe('a b')
    expect(fieldsRead(script, within('net', WHOLE))).toBe('a')
    expect(fieldsRead(script, within('copy', within('c', WHOLE)))).toBe('a c')
  })

  test.each([
    [
      'tsx',
      `const define = Object.defineProperty, __name = (target, value) => define(target, 'name', { value });
       __name(r => { const net = __name(x => x.a + x.b, 'net'); return net(r) }, 'fn')`,
    ],
    [
      'tsc',
      `const lib_1 = { net: x => { var _a; return x.a * ((_a = x.b) === null || _a === void 0 ? void 0 : _a.c) } };
       r => (0, lib_1.net)(Object.assign(Object.assign({}, r), { n: 1 }))`,
    ],
  ])('are found in the output of %s', (_, script) => expect(fieldsRead(script)).toBe('a b'))

  test('a large lookup table does not hide them', () => {
    const table = 'const names = new Map(Array.from({ length: 1500 }, (_, id) => [id, { id }]));'
    expect(fieldsRead(`${table} r => names.get(r.a).id`)).toBe('a')
  })

  test('methods of unknown arguments are not taken for those of arrays', () => {
    const script = 'r => r.list.map(() => r).length'
    expect(fieldsRead(script)).toBe('list')
    expect(fieldsOf(analysisOf(script, LEVELS.unknown).demand(WHOLE).args[0])).toBeUndefined()
  })

  test('the helper that needs a whole row is named', () => {
    const script = 'function describe(r) { return JSON.stringify(r) }; r => describe(r)'
    expect(readerOf(analysisOf(script).demand(WHOLE).args[0])).toBe('describe')
  })

  test('an element may be read by name, if its array was filled by computed keys', () => {
    const script = 'r => { const byName = []; byName[r.a] = r; return byName }'
    expect(fieldsRead(script, within('first', within('b', WHOLE)))).toBe('a b')
  })

  test('the needs of a repeated step do not grow exponentially', () => {
    const step = analysisOf('tree => tree.a ?? tree.b ?? tree.c ?? tree.d')
    const sizeOf = need =>
      need.kind === 'whole' ? 1 : need.fields.values().reduce((n, each) => n + sizeOf(each), 1)
    let need = WHOLE
    for (let i = 0; i < 7; i++) need = step.demand(need).args[0]
    expect(sizeOf(need)).toBeLessThan(3000)
    expect(fieldsOf(need)).toEqual(['a', 'b', 'c', 'd'])
  })

  test('an exponential number of calls ends the analysis', () => {
    const helpers = Array.from({ length: 28 }, (_, i) => `const f${i + 1} = r => f${i}(r) + f${i}(r);`)
    expect(fieldsRead(`const f0 = r => r.a; ${helpers.join('')} r => f28(r)`)).toBeUndefined()
  })
})

describe('side effects', () => {
  test.each([
    'r => Math.max(r.a, 1) + r.b.trim().split(",").length + new Date(r.c).getTime()',
    'const names = new Map([[1, { text: "a" }]]); r => ({ ...r, name: names.get(r.id) })',
    'const word = /\\w+/; r => word.test(r.a)',
    'r => { r.a.sort(); r.n++; return r }',
  ])('%s has none', script => expect(analysisOf(script).hasEffects).toBe(false))

  test.each([
    'r => Math.random()',
    'r => Date.now()',
    'r => new Date()',
    'r => new Date(...r.parts)',
    'r => process.env.HOME',
    'let n = 0; r => n++',
    'const seen = new Set(); r => seen.add(r.a).size',
    'const counts = new Map([[1, { n: 0 }]]); r => counts.get(r.id).n++',
    'const counts = { a: [] }; r => Object.values(counts)[0].push(1)',
    'const word = /\\w+/g; r => word.test(r.a)',
    'const clock = { get now() { return this.n++ }, n: 0 }; r => clock.now',
  ])('%s has some', script => expect(analysisOf(script).hasEffects).toBe(true))
})

describe('the condition of a filter', () => {
  const is = (field, op, value) => ({ field, op, value })
  test.each([
    ['const day = "d1"; r => r.day === day', is('day', '===', 'd1')],
    ['({ a }) => -5n < a', is('a', '>', -5n)],
    ['r => r.a > 1 && r.b.endsWith("x")', is('a', '>', 1)],
    ['r => r.day.startsWith("2025")', is('day', 'startsWith', '2025')],
    ['const year = 2025; r => r.day?.startsWith(`${year}-`)', is('day', 'startsWith', '2025-')],
    ['r => r.day.slice(0, 4) === "2025"', is('day', 'startsWith', '2025')],
    ['r => r.day.slice(1, 4) === "025"', undefined],
    ['r => r.day.startsWith("01", 5)', undefined],
    ['r => r.day.startsWith(...["01", 5])', undefined],
    ['r => !r.day.startsWith("2025")', undefined],
    ['r => !(r.a === 1 || r.b)', { op: 'and', parts: [is('a', '!==', 1), { op: 'falsy', field: 'b' }] }],
    ['const range = { from: new Date(5) }; r => r.at >= range.from', is('at', '>=', new Date(5))],
    ['r => r.at.getTime() < new Date("1970-01-02").getTime()', { ...is('at', '<', 864e5), getsTime: true }],
    ['const on = (r, day) => r.day === day; r => on(r, "d2")', is('day', '===', 'd2')],
    [
      'const ids = new Set([1, 2]); r => ids.has(r.id)',
      { op: 'or', parts: [is('id', '===', 1), is('id', '===', 2)] },
    ],
    ['r => { if (r.a !== 1) return false; return true }', is('a', '===', 1)],
    ['const now = 100; r => r.a > now - 7 * 10 + 1', is('a', '>', 31)],
    ['r => r.a > "1" + 1', undefined],
    ['r => !(r.a < 5)', undefined],
    ['r => r.a > 1 || r.b.length > 1', undefined],
    ['r => { let n = 1; n = 2; return r.a === n }', undefined],
    ['({ a = 1 }) => a === 1', undefined],
    ['r => [NaN].includes(r.a)', undefined],
    ['r => r.at > new Date("2020-01-01T00:00")', undefined],
  ])('%s', (script, holds) => expect(analysisOf(script).conditionAsFilter()).toEqual(holds))

  test.each([
    'r => console.log(r.a) || r.a > 1',
    'r => { if (r.b < 0) throw new Error("negative"); return r.a > 1 }',
    'r => { r.a = 2; return r.a > 1 }',
  ])('%s must see every row', script =>
    expect(analysisOf(script).conditionAsFilter(is('z', '>', 1))).toBeUndefined(),
  )
})

describe('a condition moves before a map', () => {
  const after = { field: 'a', op: '>', value: 1 }
  test.each([
    ['r => ({ ...r, n: r.b * 2 })', 'a'],
    ['({ b, c }) => ({ a: b, c })', 'b'],
    ['r => (r.b ? r : { ...r, b: 1 })', 'a'],
    ['r => ({ ...r, a: r.a + 1 })', undefined],
    ['r => ({ a: 5, ...r })', undefined],
    ['r => ({ ...r, ...r.more })', undefined],
    ['r => ({ ...r, [r.name]: JSON.parse(r.text) })', undefined],
    ['r => ({ a: r.a ?? r.b })', undefined],
    ['r => { r.a++; return r }', undefined],
    ['r => ({ ...r, n: Math.random() })', undefined],
  ])('%s: as one on %s', (script, field) => {
    expect(analysisOf(script).conditionAsMap(after)).toEqual(field && { ...after, field })
  })

  test('unless it accepts rows that have lost the field', () => {
    expect(analysisOf('({ a, ...rest }) => rest').conditionAsMap({ ...after, op: '!==' })).toBeUndefined()
  })
})

test('a need is printed with its nested fields and its readers', () => {
  const script =
    'function size(text) { return +text }; e => e.actor ? e.list.map(item => size(item.n)) : e.id'
  expect(printNeed(analysisOf(script).demand(WHOLE).args[0])).toBe(
    '{ actor: {}, id: whole, list: { <any>: { n: whole for size } } }',
  )
})

describe('the table of built-ins', () => {
  test('lists only names that exist', () => {
    const types = [String, Number, Array, Date, RegExp, Map, DataView, Uint8Array, Iterator, URLSearchParams]
    expect([...METHODS.keys()].filter(name => !types.some(type => name in type.prototype))).toEqual([])
    const isMissing = name => typeof evaluated(name.replace('new ', '')) !== 'function'
    expect([...FUNCTIONS.keys()].filter(isMissing)).toEqual([])
  })

  test.each(['subscribe', 'removeAt', 'fillWith', 'getAndClear'])(
    'does not take a later %s() for pure',
    name => {
      expect(analysisOf(`const list = [1]; r => list.${name}(r.a)`).hasEffects).toBe(true)
    },
  )
})
