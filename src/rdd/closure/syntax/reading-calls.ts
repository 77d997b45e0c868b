/** What the result of a function has of its arguments, when the function only reads them. */
export type Gives =
  /** Nothing. */
  | 'apart'
  /** Nothing, but a later argument may be a function that is called with every part of the first. */
  | 'written'
  /** Perhaps a part. */
  | 'part'
  /** The first argument is a function that is called with elements. The result has what that function returns… */
  | 'mapped'
  /** …nothing… */
  | 'tested'
  /** …elements… */
  | 'picked'
  /** …or what that function has folded the elements into. */
  | 'folded'

/** Methods of arrays, texts, numbers, maps and sets that change nothing. A name stands for that method of each of them. */
export const READING_METHODS: ReadonlyMap<string, Gives> = new Map([
  ...all(
    'apart',
    'includes indexOf lastIndexOf join has toString toFixed toPrecision toExponential charAt charCodeAt codePointAt startsWith endsWith localeCompare normalize padStart padEnd repeat split substring toLowerCase toUpperCase trim trimStart trimEnd',
  ),
  ...all('part', 'at slice concat flat get keys values entries toReversed toSpliced with'),
  ...all('mapped', 'map flatMap'),
  ...all('tested', 'some every findIndex findLastIndex forEach'),
  ...all('picked', 'filter find findLast toSorted'),
  ...all('folded', 'reduce reduceRight'),
])

/** Methods that may get a part of a row as the key or element to look for. */
export const LOOKUPS: ReadonlySet<string> = new Set([
  'has',
  'get',
  'includes',
  'indexOf',
  'lastIndexOf',
  'at',
])

/** Methods that put an argument where it stays, or return it, and those that call any function. */
export const KEEPING_METHODS: ReadonlySet<string> = new Set(
  'push unshift splice fill concat with toSpliced set add getOrInsert call apply bind'.split(' '),
)

/** Global functions by their names. */
export const GLOBAL_CALLS: ReadonlyMap<string, Gives> = new Map([
  ...all('apart', 'Number String Boolean BigInt parseInt parseFloat isNaN isFinite structuredClone Date.now'),
  ...all(
    'apart',
    'Number.isFinite Number.isInteger Number.isNaN Number.isSafeInteger Number.parseFloat Number.parseInt',
  ),
  ...all('written', 'JSON.stringify'),
  ...all('apart', 'Array.isArray Object.keys Object.hasOwn Object.is'),
  ...Object.getOwnPropertyNames(Math).map((name): [string, Gives] => [`Math.${name}`, 'apart']),
  ...all('part', 'Object.values Object.entries Array.of'),
])

export const READING_CONSTRUCTORS: ReadonlyMap<string, Gives> = new Map([
  ...all('apart', 'Date Float64Array Float32Array Int32Array Uint32Array Uint8Array'),
  ...all('part', 'Array Map Set'),
])

/** Globals that are no functions and have none. */
export const CONSTANTS: ReadonlySet<string> = new Set(['undefined', 'NaN', 'Infinity'])

/** Globals all of whose functions only read their arguments, and return nothing of them. */
export const PURE: ReadonlySet<string> = new Set(['Math', 'Number'])

/** Globals without a method that has the name of a reading one of arrays or texts, and changes what it is given. */
export const STANDARD: ReadonlySet<string> = new Set([
  ...CONSTANTS,
  ...'Math Number String Boolean BigInt Array Date JSON Map Set'.split(' '),
])

/** Members that lead to functions of the engine's that are no methods of the value. */
export const HIDDEN: ReadonlySet<string> = new Set(['constructor', 'prototype', '__proto__'])

function all(gives: Gives, names: string): [string, Gives][] {
  return names.split(' ').map(name => [name, gives])
}
