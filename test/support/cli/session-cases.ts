/** An input line and its expected output: none, a value as `inspect` formats it, or an error pattern. */
type Step = [line: string, shown?: string | RegExp]

const write = (file: string, text: string): Step => [`put('${file}', ${JSON.stringify(text)})`]
const inTask = (expression: string): string => `await mesh.range(0, 1, 1, 1).map(() => ${expression}).first()`

const OWN_NAMES: Step[] = [
  ['function early() { return new Event(1).day + escape("<") }'],
  ['class Event { constructor(day) { this.day = day } }'],
  [`const escape = text => text.replaceAll('<', '&lt;')`],
  [`const crypto = ['BTC'], { navigator, URL: [URL] } = await { navigator: 'n', URL: ['u'] }`],
  ['function process(row) { return row + 1 }'],
  ['let performance = 1; var File = 2; fetch = 3; for (var Request of [4]);'],
  ['class Map { size = 5 }'],
  ['const path = 6, window = 7; function events() { return 8 }'],
  [`import { setTimeout } from 'node:timers/promises'`],
  ['const Promise = 9, Object = 0, Symbol = 0, globalThis = 0, console = 0'],
  ['const all = () => [early(), crypto, navigator, URL, process(0), performance, File, fetch, Request, new Map().size, path, window, events(), Promise].join()'], // prettier-ignore
  ['all()', `'1&lt;,BTC,n,u,1,1,2,3,4,5,6,7,8,9'`],
  ['const performance = await setTimeout(1, 0)'],
  [inTask('all()'), `'1&lt;,BTC,n,u,1,0,2,3,4,5,6,7,8,9'`],
  [inTask('setTimeout.name + new TextEncoder().encode("ab").length'), `'setTimeout2'`],
  ['[global.escape("<"), typeof global.fetch, typeof global.window].join()', `'%3C,function,undefined'`],
  ['void (global.unescape = () => "mine")'],
  [inTask('unescape("")'), `'mine'`],
  ['void ({ process, Map, setTimeout, Promise, Object, Symbol, globalThis, console } = global)'],
]

const LIBRARY: Step[] = [
  [`const three = mesh.sql('from range(3)').toDF()`],
  ['await three.agg(() => ({ n: count() })).first()', '{ n: 3 }'],
  [`const twice = udf('INTEGER', pure(n => 2 * Number(n)))`],
  ['await three.agg(e => ({ n: twice(e.range).max() })).first()', '{ n: 4 }'],
  [`const hashed = () => portableHash('a') + new ShoalError('EMPTY_RDD', {}, '').code`],
  [`hashed() === ${inTask('hashed()')}`, 'true'],
  ['const seen = everywhere(() => new WeakSet())'],
  [inTask('seen.has(seen)'), 'false'],
  ['let count = 1, array; function rank() { return 2 }; class Table { n = 3 }'],
  [`import { sep as when } from 'node:path'`],
  [inTask('[count, typeof array, rank(), new Table().n, when].join()'), `'1,undefined,2,3,/'`],
  [`import { count } from 'shoal'`],
  ['await three.agg(() => ({ n: count() })).first()', '{ n: 3 }'],
]

const IMPORTS: Step[] = [
  [`import { writeFileSync as put } from 'node:fs'`],
  write('shapes.ts', 'export interface Shape {}\nexport const sides: number = 3'),
  write('index.ts', `export * from './shapes.ts'`),
  [`import { Shape, sides } from './index.ts'`],
  [`import { Pair, RDD } from 'shoal'`],
  [`import { Shap } from './index.ts'`, /'.\/index.ts' has no export named 'Shap'; it exports sides/],
  [`import shapes from './index.ts'`, /has no export named 'default'/],
  write('hidden.cjs', 'Object.assign(module.exports, { rate: 1 })'),
  [`import { rate } from './hidden.cjs'; rate`, '1'],
  [`import { rat } from './hidden.cjs'`, /'.\/hidden.cjs' has no export named 'rat'/],
]

const EDITS: Step[] = [
  write('state.mjs', 'export const state = {}'),
  write('leaf.cjs', 'exports.leaf = 1'),
  write('data.json', '1'),
  write('top.ts', `import { leaf } from './leaf.cjs'\nimport data from './data.json' with { type: 'json' }\nexport { state } from './state.mjs'\nexport const sum = (): number => leaf + data\nexport function fail() { throw new Error('no') }`), // prettier-ignore
  write('top.cjs', `module.exports = require('./leaf.cjs').leaf + require('./data.json')`),
  [`import * as first from './top.ts'`],
  [`first.sum() + require('./top.cjs') + require('./top.ts').sum()`, '6'],
  write('data.json', '1'),
  [`first === await import('./top.ts')`, 'true'],
  write('leaf.cjs', 'exports.leaf = 2'),
  [`import { sum, state, fail } from './top.ts'`],
  [`[sum(), require('./top.cjs'), require('./top.ts').sum === sum, state === first.state].join()`, `'3,3,true,true'`], // prettier-ignore
  [`put('data.json', '5'); (await import('./top.ts')).sum()`, '7'],
  [`put('data.json', '6'); require('./top.cjs')`, '8'],
  [`import { sum } from './top.ts'; ${inTask('sum()')}`, '8'],
  ['fail()', /top\.ts(:|, line )5/],
  [inTask('fail()'), /top\.ts:5/],
  write('top.ts', '\nexport const sum = = 1'),
  [`import { sum } from './top.ts'`, /top\.ts:2: Expression expected/],
  write('late.js', `import { needed } from './needed.mjs'\nexport const late = needed`),
  [`import { late } from './late.js'`, /Cannot find module/],
  write('needed.mjs', 'export const needed = = 1'),
  [`import { late } from './late.js'`, /Unexpected token/],
  write(
    'needed.mjs',
    `import fs from 'node:fs'\nexport const needed = fs.readFileSync('needed.txt', 'utf8')`,
  ),
  [`import { late } from './late.js'`, /ENOENT[^]*needed\.mjs(:|, line )2/],
  write('needed.txt', 'there'),
  [`import { late } from './late.js'; late`, `'there'`],
]

/** One session on a mesh, which must give the same output in the REPL and a notebook. Steps depend on earlier ones. */
export const SESSION_STEPS: Step[] = [...LIBRARY, ...OWN_NAMES, ...IMPORTS, ...EDITS]
