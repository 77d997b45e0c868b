/**
 * Code fragments for generated programs. `Draft.declare` fills in `$` and `#`.
 *
 * Shoal copies captured state for each job, stage and worker, whereas the reference implementation uses the original.
 * For the results to match, tasks reset mutable state before they read it, and the main program never reads that state.
 */

/** Declarations, operators that turn numbers into rows, and a function that turns such a row into a number. */
export type Idiom = readonly [declarations: string, operators: string, read: string]

/**
 * Variables that change between actions: a declaration, an expression that reads it, and a statement that changes it.
 */
export const VARIABLES = [
  ['let k$ = #', 'k$', 'k$ += #'],
  ['var v$ = #', 'v$', 'v$++'],
  ['const config$ = { limits: { step: # } }', 'config$.limits.step', 'config$.limits.step += #'],
  ['const list$ = [#]', 'list$.length', 'list$.push(#)'],
  ["const map$ = new Map([['k', #]])", "map$.get('k')", "map$.set('k', map$.get('k') + #)"],
  ['const weights$ = new Float64Array([#])', 'weights$[0]', 'weights$[0] += #'],
  ['let k$ = #\nconst get$ = () => k$\nfunction raise$() { k$ += # }', 'get$()', 'raise$()'],
  ['let fn$ = () => #', 'fn$()', '{ const next = fn$() + 1; fn$ = () => next }'],
  [
    'class Model$ { w = #; get() { return this.w } }\nconst model$ = new Model$()',
    'model$.get()',
    'model$.w++',
  ],
  ['class Settings$ { static k = # }', 'Settings$.k', 'Settings$.k += #'],
] as const

const COUNTER = `function counter$() {
  let n = 0
  return { set: to => { n = to }, next: () => ++n, get: () => n }
}`

/** The operators and the reading function share a class, an object or a variable. */
export const SHARING: readonly Idiom[] = [
  ['class Bad$ extends Error {}', '.map(x => (x % 2 ? new Bad$() : x))', 'r => (r instanceof Bad$ ? # : r)'],
  [
    'class Shape$ { constructor(n) { this.n = n } }\nclass Square$ extends Shape$ {}\nconst make$ = n => new Square$(n)',
    '.map(make$)',
    'r => (r instanceof Shape$ ? r.n + # : 0)',
  ],
  ['function Old$(n) { this.n = n }', '.map(x => new Old$(x))', 'r => (r.constructor === Old$ ? r.n : 0)'],
  ['const SKIP$ = {}', '.map(x => (x % 3 ? x : SKIP$))', 'r => (r === SKIP$ ? # : Number(r) || 0)'],
  [
    'const NONE$ = Object.freeze([])',
    '.map(x => (x % 2 ? NONE$ : [x]))',
    'r => (r === NONE$ ? # : r.length)',
  ],
  [
    'const kinds$ = { odd: {}, even: {} }\nconst scores$ = new Map([[kinds$.odd, #], [kinds$.even, #]])',
    '.map(x => ({ x, kind: x % 2 ? kinds$.odd : kinds$.even }))',
    'r => r.x + (scores$.get(r.kind) ?? 0)',
  ],
  ['let last$ = 0', '.map(x => (last$ = x + #, [x]))', 'r => r[0] + last$'],
  ['const box$ = { n: 0 }', '.map(x => (box$.n = x * #, x))', 'r => r + box$.n'],
  [
    'const seen$ = new Set()',
    '.filter(x => (seen$.clear(), seen$.add(x)))',
    'r => r + (seen$.has(r) ? # : 0)',
  ],
  [
    'let state$ = 1\nconst seed$ = to => { state$ = to }\nfunction next$() { return (state$ = (state$ * 75) % 1009) }',
    '.map(x => (seed$(x + 1), next$()))',
    'r => r + state$',
  ],
  [
    `${COUNTER}\nconst a$ = counter$(), b$ = counter$()`,
    '.map(x => (a$.set(x), b$.set(#), a$.next(), x))',
    'r => r + a$.get() * 3 + b$.get()',
  ],
  [
    `${COUNTER}\nconst { set: setA$, get: getA$ } = counter$(), { set: setB$, get: getB$ } = counter$()`,
    '.map(x => (setA$(x), setB$(#), x))',
    'r => r + getA$() * 3 + getB$()',
  ],
  [
    'const cells$ = []\nfor (let i = 0; i < 2; i++) { let n = 0; cells$.push([to => { n = to + i }, () => n]) }',
    '.map(x => (cells$[0][0](x), cells$[1][0](#), x))',
    'r => r + cells$[0][1]() * 3 + cells$[1][1]()',
  ],
  [
    'class Last$ { static n = 0; static note(n) { Last$.n = n } }',
    '.map(x => (Last$.note(x + #), x))',
    'r => r + Last$.n',
  ],
]

/** Shared state whose result depends on partition boundaries. */
export const SHARING_IN_PARTITIONS: readonly Idiom[] = [
  [
    'let line$ = 0',
    '.mapPartitions(function* (rows) { line$ = 0; for (const x of rows) { line$++; yield x } })',
    'r => r + line$',
  ],
  [
    `${COUNTER}\nconst lines$ = counter$()`,
    '.mapPartitions(rows => (lines$.set(#), rows))',
    'r => r + lines$.next()',
  ],
]

/** Shared counters that are never reset, so they are valid only for one action on one partition. */
export const RUNNING_COUNTERS: readonly Idiom[] = [
  ['let n$ = #', '.map(x => x + n$++)', 'r => r * 2 + n$++'],
  [
    `${COUNTER}\nconst a$ = counter$(), b$ = counter$()`,
    '.map(x => x + a$.next())',
    'r => r * a$.next() + b$.next()',
  ],
  [
    'const ids$ = () => { let n = 0; return () => n++ }\nconst a$ = ids$(), b$ = ids$()',
    '.map(x => x + a$() + b$())',
    'r => r * a$()',
  ],
]

/** Generators that reuse an object: each number yields the same object twice, and mutates it in between. */
export const REUSING: readonly Idiom[] = [
  [
    'function* twice$(x) { const row = { n: x }; yield row; row.n += #; yield row }',
    '.flatMap(twice$)',
    'r => r.n',
  ],
  ['', '.flatMap(function* (x) { const row = [x, 0]; while (row[1]++ < 2) yield row })', '([a, b]) => a * b'],
  [
    '',
    '.keyBy(x => x % #).flatMapValues(function* (x) { const row = [x]; yield row; row.push(#); yield row })',
    '([key, row]) => key + row.length * row.at(-1)',
  ],
  [
    'function* fill$(rows) { const row = {}; for (const x of rows) for (const n of [x, #]) { row.n = n; yield row } }',
    '.mapPartitions(fill$)',
    'r => r.n',
  ],
  [
    'const cursor$ = x => { const value = [x]; let i = 0; return { [Symbol.iterator]() { return this }, next: () => (value[0] += #, { value, done: i++ === 2 }) } }',
    '.flatMap(x => cursor$(x))',
    'r => r[0]',
  ],
]

/** Object reuse whose result depends on partition boundaries. */
export const REUSING_IN_PARTITIONS: readonly Idiom[] = [
  [
    'function* windows$(rows) { const last = []; for (const x of rows) { if (last.push(x) > 3) last.shift(); yield last } }',
    '.mapPartitions(windows$)',
    'r => r.reduce((a, b) => a + b)',
  ],
]

/** Captured values with extra or replaced properties: a declaration, and an expression that depends on them. */
export const DETAILED_CAPTURES = [
  ['const table$ = Object.assign([#, #], { unit: # })', 'table$[x % 2] * table$.unit'],
  ["const match$ = 'a#'.match(/(?<id>\\d)/)", 'Number(match$.groups?.id) + match$.index'],
  ["const tax$ = Object.defineProperty({}, 'rate', { value: # })", 'tax$.rate + Object.keys(tax$).length'],
  ["const deep$ = { all: [Object.defineProperty([1], 'rate', { value: # })] }", 'deep$.all[0].rate'],
  ['class Price$ { rate() { return 1 } }\nPrice$.prototype.rate = () => #', 'new Price$().rate()'],
  ['class Unit$ { static of() { return 1 } }\nUnit$.of = n => n * #', 'Unit$.of(x)'],
  [
    'class Base$ { f(n) { return n } }\nclass Sub$ extends Base$ {}\nconst f$ = Base$.prototype.f\nBase$.prototype.f = function (n) { return f$.call(this, n) + # }',
    'new Sub$().f(x)',
  ],
  ['class Fee$ { of() { return 1 } }\nconst fee$ = new Fee$()\nfee$.of = () => #', 'fee$.of()'],
  [
    'const rates$ = Object.assign(new Map([[0, #]]), { fallback: # })',
    '(rates$.get(x % 2) ?? rates$.fallback)',
  ],
  [
    "function scale$(n) { return n * scale$.by }\nObject.defineProperty(scale$, 'by', { value: # })",
    'scale$(x)',
  ],
] as const

/** Rows with extra or non-enumerable properties, which must survive a cache or a shuffle. */
export const DETAILED_ROWS: readonly Idiom[] = [
  ['', ".map(x => ('a' + x).match(/(?<id>\\d+)/))", 'r => Number(r.groups?.id) + r.index'],
  ['', '.map(x => Object.assign([x, 1], { weight: # }))', 'r => r[0] * r.weight'],
  [
    '',
    '.map(x => ({ list: x % 3 ? [x] : Object.assign([x], { tag: # }) }))',
    'r => r.list[0] + (r.list.tag ?? 0)',
  ],
  [
    '',
    ".map(x => Object.defineProperty({ x }, 'id', { value: # }))",
    'r => r.x + r.id + Object.keys(r).length',
  ],
]

/** Operators that pass each row on without copying it, in the same stage and partition. */
export const PASSING = [
  '.map(r => r)',
  '.filter(r => r !== undefined)',
  '.flatMap(r => [r])',
  '.flatMap(function* (r) { yield r })',
  '.mapPartitions(rows => rows)',
  '.mapPartitions(rows => rows.map(r => r))',
  '.mapPartitions(function* (rows) { for (const r of rows) yield r })',
  '.keyBy(() => 0).values()',
  '.map(r => [1, r]).mapValues(r => r).values()',
  '.map(r => [r, 1]).keys()',
]

/** Operators that copy rows. */
export const SHUFFLING = ['.repartition(3)', '.keyBy(() => #).groupByKey().flatMap(([, rows]) => rows)']

export const CACHING = ['.cache()', ".persist('MEMORY_AND_DISK')", ".persist('DISK_ONLY')"]
