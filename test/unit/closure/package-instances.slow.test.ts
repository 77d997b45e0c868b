import { afterAll, expect, test } from 'vitest'
import { capture, captureFunction } from '../../../src/closure/index.ts'
import { PackageFolder } from '../../support/closure/package-folder.ts'
import { RemotePeer } from './fixtures/in-worker.ts'

const folder = new PackageFolder()
const remote = new RemotePeer(folder.directory)
afterAll(async () => {
  await remote[Symbol.asyncDispose]()
  folder[Symbol.dispose]()
})

const SPLIT = 'class Split { constructor(at) { this.at = at } side(x) { return +(x > this.at) } }'
const tree = (split: string): string => `class Tree {
  constructor(at) { this.root = new ${split}(at) }
  predict(x) { return this.root instanceof ${split} ? this.root.side(x) : 'another class' }
}`

folder.install(
  'bundled',
  {},
  {
    'index.js': `${SPLIT}
      exports.Tree = ${tree('Split')}
      class Base { constructor(n) { this.n = n } }
      exports.Stump = class Stump extends Base { predict(x) { return x + this.n } }
      exports.newBase = n => new (Object.getPrototypeOf(exports.Stump))(n)
      var e = (function () { function t(n) { this.n = n } t.prototype.next = function () { return this.n + 1 }; return t })()
      exports.minified = n => new e(n)
      exports.chain = length => Array.from({ length }).reduce((next, _, at) => Object.assign(new Split(at), { next }), null)
      exports.oneOff = () => new (class OneOff {})()
      let Current = class First {}
      exports.replace = () => void (Current = class Second {})
      exports.current = () => new Current()`,
  },
)
folder.install(
  'modular',
  { type: 'module', exports: './index.js' },
  {
    'index.js': `export * from './forest.js'`,
    'forest.js': `import * as trees from './tree.js'\nexport const grow = at => new trees.Tree(at)`,
    'tree.js': `import { Split } from './split.js'\nexport ${tree('Split')}`,
    'split.js': `export ${SPLIT}`,
  },
)
folder.install(
  'required',
  { exports: './index.js' },
  {
    'index.js': `const split_1 = require('./split.js')\nmodule.exports = ${tree('split_1.Split')}`,
    'split.js': `exports.Split = ${SPLIT}`,
  },
)
folder.install(
  'hiding',
  {},
  {
    'index.js': `const _size = new WeakMap(), _brand = new WeakSet(), KEY = Symbol('key'), shared = require('./shared.js')
      class Base { #secret = 1 }
      exports.Derived = class Derived extends Base {}
      exports.Compiled = class Compiled { grow() { _size.set(this, 1); return this } size() { return _size.get(this) ?? 0 } }
      exports.Branded = class Branded { constructor() { _brand.add(this) } }
      exports.Elsewhere = class Elsewhere { constructor() { shared.states.set(this, 1) } }
      exports.Keyed = class Keyed { constructor() { Object.defineProperty(this, KEY, { value: 1 }) } }
      exports.Helped = class Helped { #help() { return 1 } run() { return this.#help() } }
      exports.Pointer = class Pointer { __wbg_ptr = 1024 }`,
    'shared.js': 'exports.states = new WeakMap()',
  },
)
folder.install(
  'keyed',
  {},
  {
    'index.js': `const idCache = new WeakMap(), labels = new WeakMap()
      let ids = 0
      const symbolIds = Object.create(null), tokenIds = new Map(), memo = new WeakMap(), TAG = Symbol('tag')
      const hash = key =>
        typeof key === 'symbol' ? (symbolIds[key] ??= ++ids) : Object(key) === key ? idCache.getOrInsertComputed(key, () => ++ids) : key
      const tableBy = id => class {
        slots = {}
        set(key, value) { this.slots[id(key)] = [key, value]; return this }
        get(key) { return this.slots[id(key)]?.[1] }
      }
      exports.Tokens = tableBy(key => tokenIds.getOrInsertComputed(key, () => ++ids))
      exports.Memoized = tableBy(key => memo.getOrInsertComputed(key, () => ({ id: ++ids })).id)
      exports.Tagged = tableBy(key => key[TAG] ?? Object.defineProperty(key, TAG, { value: ++ids })[TAG])
      exports.Table = class Table {
        slots = {}
        set(key, value) { this.slots[hash(key)] = [key, value]; return this }
        get(key) { return this.slots[hash(key)]?.[1] }
      }
      exports.Graph = class Graph {
        nodes = new Set()
        type = Graph
        add(node, label) { this.nodes.add(node); if (label) labels.set(node, { label }); return this }
      }
      labels.set(exports.Graph, { label: 'class' })`,
  },
)

const HEAD = `import keyed from 'keyed'; import bundled from 'bundled'; import hiding from 'hiding'; import Tree from 'required'; import { grow } from 'modular'\n`
let programs = 0

/** A function that uses `value`, which no top-level constant holds. */
async function jobOf(value: string, use = 'value'): Promise<() => unknown> {
  const text = `${HEAD}export function make() { const value = ${value}; return () => ${use} }`
  const { make } = await folder.program<{ make: () => () => unknown }>(`job${programs++}.mjs`, text)
  return make()
}

test.each([
  ['a base class', 'new bundled.Stump(1)', 'value.predict(2)', 3],
  ['a class of its module', 'new bundled.Tree(1)', '[0, 2].map(x => value.predict(x))', [0, 1]],
  [
    'a class that only `extends` names',
    'bundled.newBase(4)',
    '[value.n, value.constructor.name]',
    [4, 'Base'],
  ],
  ['a minified constructor function', 'bundled.minified(1)', 'value.next()', 2],
  ['classes of inner ES modules', 'grow(1)', 'value.predict(2)', 1],
  ['a class of an inner CommonJS module', 'new Tree(1)', 'value.predict(2)', 1],
  ['a class with thousands of instances', 'bundled.chain(3000)', 'value.next.side(5000)', 1],
])('an instance keeps %s, which its package does not export', async (_, value, use, expected) => {
  expect(await remote.call(await jobOf(value, use))).toEqual(expected)
})

test.each([
  ['primitive keys', `new keyed.Table().set('a', { n: 1 })`, `value.get('a')`, { n: 1 }],
  [
    'a symbol that is no key',
    `new keyed.Table().set('a', Symbol.for('value'))`,
    `value.get('a') === Symbol.for('value')`,
    true,
  ],
  ['a class that the package describes', 'new keyed.Graph().add({})', 'value.nodes.size', 1],
  [
    'no part that another instance has hashed',
    `(key => (new keyed.Table().set(key, 1), [key, new keyed.Table().set('a', 2)]))({})`,
    `value[1].get('a')`,
    2,
  ],
])(
  'an instance with %s travels, although its class sees weak collections',
  async (_, value, use, expected) => {
    expect(await remote.call(await jobOf(value, use))).toEqual(expected)
  },
)

test.each([
  ['Table', `Symbol.for('key')`, 'the table symbolIds'],
  ['Table', 'Symbol.iterator', 'the table symbolIds'],
  ['Tokens', `Symbol.for('token')`, 'the table tokenIds'],
  ['Tagged', '{}', 'the hidden property Symbol(tag)'],
  ['Memoized', '{}', 'the WeakMap memo'],
  ['Memoized', '() => 1', 'the WeakMap memo'],
])('a %s that has numbered the key %s is refused, and can be made in the task', async (type, key, store) => {
  const filled = `new keyed.${type}().set(value.key, 'found')`
  const made = await jobOf(
    `(value => ({ ...value, table: ${filled} }))({ key: ${key} })`,
    'value.table.get(value.key)',
  )
  await expect(async () => await remote.call(made)).rejects.toThrow(
    `whose state in ${store} cannot be copied`,
  )
  expect(await remote.call(await jobOf(`{ key: ${key} }`, `${filled}.get(value.key)`))).toBe('found')
})

test('a top-level table with objects as keys comes from its module, with its keys', async () => {
  const text = `${HEAD}const keys = [{}, {}]\nconst table = new keyed.Table().set(keys[0], 1).set(keys[1], 2)
    export const f = () => table.get(keys[1])`
  const { f } = await folder.program<{ f: Function }>('table.mjs', text)
  const { nodes } = captureFunction(f, {})
  expect(nodes.flatMap(node => (node.kind === 'imported' ? node.path : [])).sort()).toEqual(['keys', 'table'])
})

test.each([
  [
    'new keyed.Table().set({}, 1)',
    /"value": it is an instance of Table, which holds a value, .* in the WeakMap idCache/,
  ],
  ['(key => [key, new keyed.Table().set(key, 1)])({})', /"value\[1\]".*Table, .* the WeakMap idCache/],
  ['new keyed.Table().set(Date, 1)', /Table, .* the WeakMap idCache/],
  [`new keyed.Graph().add({}, 'start')`, /Graph, .* the WeakMap labels/],
  ['new hiding.Derived()', /instance of Derived, whose #private state cannot be copied \(#secret of Base\)/],
  [
    '[new hiding.Compiled(), new hiding.Compiled().grow()]',
    /"value\[1\]".*Compiled, whose state in the WeakMap _size/,
  ],
  ['new hiding.Branded()', /instance of Branded, whose state in the WeakSet _brand/],
  ['new hiding.Elsewhere()', /instance of Elsewhere, whose state in the WeakMap shared\.states/],
  ['new hiding.Keyed()', /hidden property in it \(Symbol\(key\)\)/],
  ['new hiding.Helped()', /instance of Helped, whose code needs the private method #help/],
  ['new (class extends hiding.Helped {})()', /instance of Helped, whose code needs the private method #help/],
  ['new hiding.Pointer()', /instance of Pointer, whose state in the memory of WebAssembly/],
  [
    'bundled.oneOff()',
    /"value": it is an instance of OneOff, which no export of the package "bundled" leads to/,
  ],
])('%s is refused for what a copy would lack', async (value, reason) => {
  const job = await jobOf(value)
  expect(() => capture(job)).toThrow(reason)
})

test('a worker does not take another class from a variable that the program has changed', async () => {
  const job = await jobOf('(bundled.replace(), bundled.current())')
  await expect(remote.call(job)).rejects.toMatchObject({
    code: 'PACKAGE_MISSING',
    message: expect.stringContaining('has no class Second where the program has found it'),
  })
})

test('a dependency says whether the closure names an inner class of the package', async () => {
  const flagsOf = async (value: string, use: string) =>
    capture(await jobOf(value, use)).packages.map(({ hasInnerClasses }) => hasInnerClasses)
  expect(await flagsOf('new bundled.Stump(1)', 'value')).toEqual([undefined])
  expect(await flagsOf('new bundled.Tree(1)', 'value')).toEqual([true])
})

test('a top-level model is copied, comes from its module if it is too large, and otherwise needs a broadcast', async () => {
  const isImported = async (length: number): Promise<boolean> => {
    const text = `${HEAD}const model = bundled.chain(${length})\nexport const f = x => model.side(x)`
    const { f } = await folder.program<{ f: Function }>(`model${length}.mjs`, text)
    return captureFunction(f, { maxBytes: 10_000 }).nodes.some(({ kind }) => kind === 'imported')
  }
  expect(await isImported(10)).toBe(false)
  expect(await isImported(1_000)).toBe(true)
  const job = await jobOf('bundled.chain(1000)')
  expect(() => captureFunction(job, { maxBytes: 10_000 })).toThrow(
    /larger than 10000 bytes; broadcast\(\) it/,
  )
})
