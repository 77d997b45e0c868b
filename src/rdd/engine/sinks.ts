import { estimateBytes } from '../codec/index.ts'
import type { PairEncoder, RowEncoder } from '../codec/index.ts'
import { MISSED, type AggregationTable } from './tables/aggregation-table.ts'
import { NO_BYTES } from './block.ts'
import { ENGINE } from './config.ts'
import type { SinkCode, UserFunction } from './fused-loop.ts'
import { bucketOf, hashKey, hashString } from '../values/hashing.ts'
import type { PartitionOf } from './builtins/partition-function.ts'
import { lineText } from './formats/plain-text.ts'
import { isPromise, notAwaited } from '../values/awaited.ts'
import { retained } from '../values/retained-string.ts'
import type { WaitingCalls } from './waiting-calls.ts'
import type { SpillingTable } from './tables/spilling-table.ts'
import { WordScanner } from './tables/word-scanner.ts'

/**
 * The sinks: text that is inlined at the end of a loop, and the state that it works on. A new sink is one function
 * here. Whoever runs the loop makes the state for each task.
 */

export interface CountState {
  count: number
}

export const countSink: SinkCode = {
  open: 'let n=state.count;',
  body: () => 'n++;',
  close: 'state.count=n;',
  parts: {},
}

export interface EncoderState {
  encoder: RowEncoder
}

export const encoderSink: SinkCode = {
  open: 'const encoder=state.encoder;',
  body: x => `encoder.append(${x});`,
  close: '',
  parts: {},
}

/** Gathers elements in an array, for sorts and for the iterators of mapPartitions. */
export interface RowsState {
  rows: unknown[]
}

export const rowsSink: SinkCode = {
  open: 'const rows=state.rows;',
  body: x => `rows.push(${x});`,
  close: '',
  parts: {},
}

export interface TakeState {
  encoder: RowEncoder
  count: number
}

export const takeSink: SinkCode = {
  open: 'const encoder=state.encoder,count=state.count;',
  body: (x, stop) => `encoder.append(${x});if(encoder.rows>=count){${stop}}`,
  close: '',
  parts: {},
}

export interface FoldState {
  value: unknown
  /** False until the first element has come. A reduce takes that one as its value. */
  started: boolean
}

/** @param action For errors. */
export function foldSink(fn: UserFunction, action: string): SinkCode {
  const next = (x: string): string =>
    `if(isNumber){const r=fold(number,${x});if(typeof r==='number')number=r;else{value=r;isNumber=false;}}` +
    `else value=fold(value,${x});`
  return {
    // A variable that only ever has numbers stays in a register. `value` would get a new box for each element.
    open: `let value=state.value,started=state.started,isNumber=typeof value==='number',number=isNumber?+value:0;`,
    body: next,
    close:
      'if(isNumber)value=number;if(value instanceof Promise)waits();state.value=value;state.started=started;',
    parts: { fold: fn, waits: waits(action) },
    first: {
      while: '!started',
      body: x => `if(started){${next(x)}}else{value=${x};started=true;}`,
    },
  }
}

export interface ForEachState {
  calls: WaitingCalls
  /** Set once the function has given a promise: from then on the loop leaves its calls to the task. */
  waiting: { each: (element: unknown) => unknown; elements: unknown[] } | null
}

export function forEachSink(fn: UserFunction): SinkCode {
  return {
    open: 'let waiting=state.waiting;',
    body: x =>
      `if(waiting!==null)waiting.elements.push(${x});else{const r=each(${x});` +
      `if(typeof r==='object'&&isPromise(r)){state.calls.add(r,${x});state.waiting=waiting={each,elements:[]};}}`,
    close: '',
    parts: { each: fn, isPromise },
  }
}

export interface TextState {
  text: string
  /** Encoded text that the task writes before the next slice. */
  chunks: Uint8Array[]
  bytes: number
  /** Elements so far. Each is a line. */
  lines: number
}

export const textSink: SinkCode = {
  open: 'let text=state.text,lines=0;',
  body: x =>
    `lines++;text+=(typeof ${x}==='string'?${x}:lineText(${x}))+'\\n';if(text.length>=${ENGINE.saveChunkChars}){cutText(state,text);text='';}`,
  close: 'state.text=text;state.lines+=lines;',
  parts: { cutText, lineText },
}

export const bytesSink: SinkCode = {
  open: '',
  body: x => `takeBytes(state,${x});`,
  close: '',
  parts: { takeBytes },
}

function takeBytes(state: TextState, bytes: Uint8Array): void {
  state.bytes += bytes.length
  state.chunks.push(bytes)
}

export function cutText(state: TextState, text: string): void {
  if (text === '') return
  const chunk = Buffer.from(text, 'utf8')
  state.bytes += chunk.length
  state.chunks.push(chunk)
}

/** Takes the pairs of a shuffle that combines nothing on the map side. */
export interface BucketState {
  buckets: PairEncoder[]
}

/** @param partitionOf Null for hash partitioning, which is inlined. */
export function bucketSink(partitions: number, partitionOf: PartitionOf | null, operator: string): SinkCode {
  const bucket =
    partitionOf === null
      ? `bucketOf(typeof k==='string'?hashString(k):hashKey(k),${partitions})`
      : 'partitionOf(k)'
  return {
    open: 'const buckets=state.buckets;',
    body: x => `{${checkPair(x)}const k=${x}[0];buckets[${bucket}].append(k,${x}[1]);}`,
    // A line that is sorted whole goes on as the bytes that it came as. What is text must not depend on whether they are at hand.
    lineBody: x =>
      `{${checkPair(x)}const k=${x}[0],v=${x}[1],b=buckets[${bucket}];` +
      `if(!b.appendText(k,v,v===x0?block.bytes:noBytes,s,z))b.append(k,v);}`,
    close: '',
    parts: { bucketOf, hashKey, hashString, partitionOf, noBytes: NO_BYTES, notPair: notPair(operator) },
  }
}

export interface TableState {
  table: AggregationTable
  /** Takes the pairs that the table has no room for. Null when the table takes all. */
  spilling: SpillingTable | null
}

/**
 * Combines the values of each key in a table.
 * @param create Makes the first combined value of a key. Null: the first value is the combined one.
 */
export function combineSink(create: UserFunction | null, merge: UserFunction, operator: string): SinkCode {
  const made = (value: string): string => (create === null ? `retained(${value})` : `create(${value})`)
  const body = (x: string, find: string): string =>
    `{${checkPair(x)}const k=${x}[0],v=${x}[1],q=${find};` +
    `if(q>=0){const m=merge(values[q],v);if(typeof m==='object'&&m instanceof Promise)waits();values[q]=m;}` +
    `else if(table.insert(k)===${MISSED})state.spilling.defer(k,v,0);else values[values.length]=${made('v')};}`
  return {
    open: 'const table=state.table,values=table.values;',
    openPairs: EXPECT,
    body: x => body(x, FIND),
    words: scanning(body),
    close: '',
    parts: { create, merge, retained, notPair: notPair(operator), waits: waits(operator) },
  }
}

/** Counts how often each element occurs, in a table that takes all. */
export const occurrenceSink: SinkCode = {
  open: 'const table=state.table,values=table.values;',
  body: x => occurs(x, FIND),
  words: scanning(occurs),
  close: '',
  parts: {},
}

function occurs(x: string, find: string): string {
  return `{const k=${x},q=${find};if(q>=0)values[q]++;else{table.insert(k);values.push(1);}}`
}

/** Gathers the values of each key in one array, or in the `side`-th of several arrays (cogroup). */
export interface GroupState extends TableState {
  /** Bytes that the values take, by estimate. */
  valueBytes: number
  /** Values so far. The estimate measures one in 16. */
  seen: number
  /**
   * Whether pairs are dropped whose key the table does not have yet. That ends when the table freezes: keys that it had
   * may wait on disk then.
   */
  isClosed?: boolean
}

export function groupSink(operator: string): SinkCode {
  return collectingSink(operator, 0, 'values[q].push(w)', 'values.push([w])')
}

export function cogroupSink(side: number, sides: number, operator: string): SinkCode {
  const made = Array.from({ length: sides }, (_, i) => (i === side ? '[w]' : '[]')).join(',')
  return collectingSink(operator, side, `values[q][${side}].push(w)`, `values.push([${made}])`)
}

function collectingSink(operator: string, side: number, known: string, made: string): SinkCode {
  return {
    open:
      `const table=state.table,values=table.values,loose=state.spilling.loose?.sides[${side}],isOpen=!state.isClosed||table.isFrozen;` +
      'let seen=state.seen,bytes=0;',
    openPairs: EXPECT,
    body: x =>
      `{${checkPair(x)}const k=${x}[0];let q=${FIND};if(q>=0||isOpen){` +
      `const w=retained(${x}[1]);if(q<0)q=table.insert(k);` +
      `if(q===${MISSED})state.spilling.defer(k,w,${side});else{` +
      `if(loose!==undefined){loose.values[loose.values.length]=w;loose.belongsTo(q<0?~q:q);}else if(q>=0)${known};else ${made};` +
      `if((seen++&15)===0)bytes+=16*estimateBytes(w);}}}`,
    close: 'state.seen=seen;state.valueBytes+=bytes;',
    parts: { retained, estimateBytes, notPair: notPair(operator) },
  }
}

const FIND = `typeof k==='string'?table.findString(k):typeof k==='number'&&(k|0)===k?table.findInteger(k|0):table.find(k)`
const EXPECT = 'table.expect(a,p,e);'

/** @param body Takes the element in `x`, with the expression that finds its key `k` in the table. */
function scanning(body: (x: string, find: string) => string): NonNullable<SinkCode['words']> {
  return {
    scanner: tokeniser => new WordScanner(tokeniser),
    // Where the key is the word, V8 sees that, and never reads the string.
    body: (x, word) => body(x, `place>=0&&Object.is(k,${word})?place:${FIND}`),
  }
}

/** What loops call when a function that combines gave a promise. */
function waits(operator: string): () => never {
  return () => {
    throw notAwaited(operator)
  }
}

function checkPair(x: string): string {
  return `if(!Array.isArray(${x}))notPair(${x});`
}

function notPair(operator: string): (value: unknown) => never {
  return value => {
    const what =
      typeof value === 'object' && value !== null ? 'an object that is no array' : JSON.stringify(value)
    throw new TypeError(`${operator} works on [key, value] pairs, but an element is ${what ?? typeof value}`)
  }
}
