import type { Tokeniser } from '../closure/index.ts'
import type { Compile } from '../codec/compile.ts'
import { generateFunction } from '../codec/generated-function.ts'
import type { Block, SourceShape } from './block.ts'
import { chunked } from './chunked-iterable.ts'
import { ENGINE } from './config.ts'
import { isPromise, notAwaited } from '../values/awaited.ts'

/**
 * Generates one loop, as text, for a whole chain of narrow operators from source to sink:
 *
 *     return function(block,p,state){const a=block.a;…;for(;i<e;i++){const x0=a[i];if(f0(x0)){const x1=f1(x0);n++;}}…}
 *
 * The loop calls functions of the user by reference. Each pipeline has a copy of the loop to itself: one whose type
 * feedback comes from several jobs runs at a third of the speed.
 */

export type UserFunction = (...values: never[]) => unknown

export interface FusedStep {
  op: 'map' | 'filter' | 'flatMap'
  fn: UserFunction
  /** The operator that the step belongs to, for errors. */
  operator: string
  /** What `fn` does, when it is known to cut a text into words. */
  tokeniser?: Tokeniser | undefined
}

/**
 * The end of a loop, as text that is inlined into it. `State` lives as long as the task; each call of the loop copies
 * what it needs into locals.
 */
export interface SinkCode {
  /** Statements before the loop: locals from `state`. */
  open: string
  /** More of them, where pairs go straight into the sink. The keys of the slice are [p, e) of `a`. */
  openPairs?: string
  /** Takes the element in variable `x`; `stop` are statements that end the whole loop. */
  body(x: string, stop: string): string
  /**
   * Stands in place of `body` in loops over lines of text. The line is `x0`, and bytes [s, z) of `block.bytes` where
   * the block has bytes.
   */
  lineBody?(x: string): string
  /** For sinks that have a `table`, in which a scanner can look up the words of a tokeniser. */
  words?: {
    scanner(tokeniser: Tokeniser): unknown
    /** Stands in place of `body`. The variable `word` is the table's key at `place`, unless that is negative. */
    body(x: string, word: string): string
  }
  /** Statements after the loop: locals back to `state`. */
  close: string
  /** The values that the text refers to, by name. */
  parts: Record<string, unknown>
  /**
   * Stands in place of `body` as long as `while` holds: a loop before the main one, which then needs no such test.
   */
  first?: { while: string; body(x: string): string }
}

/**
 * A generated loop. It takes up to 1024 elements of the block, from `position` on.
 * @returns The position to go on from, or -1 when the sink wants no more.
 */
export type Loop<State> = (block: Block, position: number, state: State) => number

export interface LoopSpec {
  source: SourceShape
  steps: readonly FusedStep[]
  sink: SinkCode
}

export function compileLoop<State>(spec: LoopSpec, compile: Compile): Loop<State> {
  const parts: Record<string, unknown> = { ...spec.sink.parts, chunked }
  for (const [i, { op, fn, operator }] of spec.steps.entries()) {
    parts[`f${i}`] = fn
    if (op === 'filter') parts[`w${i}`] = refusingPromises(operator)
  }
  const tokeniser = spec.steps[scannedStep(spec)]?.tokeniser
  if (tokeniser !== undefined) parts['scanner'] = spec.sink.words!.scanner(tokeniser)
  const text = loopText(spec, Object.keys(parts))
  const parameters = Object.keys(parts).map(part => `$${part}`)
  const make = compile(text, name => generateFunction(parameters, text, name))
  return (make as (...values: unknown[]) => Loop<State>)(...Object.values(parts))
}

/** Finds the step whose work a scanner does; -1 when there is none. */
function scannedStep({ steps, sink }: LoopSpec): number {
  return sink.words === undefined ? -1 : steps.findLastIndex(({ tokeniser }) => tokeniser !== undefined)
}

function loopText(spec: LoopSpec, parts: readonly string[]): string {
  const { source, steps, sink } = spec
  const scanned = scannedStep(spec)
  const shape = SHAPES[source.kind]
  const element = source.kind === 'range' ? rangeElement(source) : shape.element
  const failed = source.kind === 'lines' ? '' : `{${shape.open}${element}block.failedOn=x0}`
  const chain = (body: (x: string, stop: string) => string): string =>
    `{${element}${nest(spec, 0, [], (x, closers) => body(x, `${closers}${shape.close}${sink.close}return -1;`))}${shape.next}}`
  const first = sink.first
  const loops =
    (first === undefined ? '' : shape.loop(` && ${first.while}`) + chain(x => first.body(x))) +
    shape.loop('') +
    chain((x, stop) => {
      if (scanned >= 0) return sink.words!.body(x, `x${scanned + 1}`)
      return source.kind === 'lines' && sink.lineBody !== undefined ? sink.lineBody(x) : sink.body(x, stop)
    })
  const open = sink.open + (source.kind === 'pairs' && steps.length === 0 ? (sink.openPairs ?? '') : '')
  const constants = parts.map(part => `${part}=$${part}`)
  if (scanned >= 0) constants.push(`textOf=${steps[scanned]!.tokeniser!.textSource}`)
  return (
    `'use strict';const ${constants.join(',')};` +
    // Whoever is told of an error wants to know which element it was.
    `return function(block,p,state){let i=p;try{${shape.open}${open}${loops}${shape.close}${sink.close}return i}` +
    `catch(error){block.failedAt=i;${failed}throw error}}`
  )
}

/** A predicate that gives a promise would hold for every element. */
function refusingPromises(operator: string): (value: unknown) => void {
  return value => {
    if (isPromise(value)) throw notAwaited(operator)
  }
}

interface ShapeText {
  open: string
  loop(condition: string): string
  element: string
  next: string
  close: string
}

const COUNTED = {
  open: `const e=Math.min(p+${ENGINE.sliceElements},block.end);`,
  loop: (condition: string) => `for(;i<e${condition};i++)`,
  next: '',
  close: '',
}

const SHAPES: Record<SourceShape['kind'], ShapeText> = {
  rows: { ...COUNTED, open: `${COUNTED.open}const a=block.a;`, element: 'const x0=a[i];' },
  pairs: { ...COUNTED, open: `${COUNTED.open}const a=block.a,b=block.b;`, element: 'const x0=[a[i],b[i]];' },
  joined: {
    ...COUNTED,
    open: `${COUNTED.open}const a=block.a,b=block.b,{rights,positions}=block.joined;`,
    element:
      'const left=positions[3*i+1],right=positions[3*i+2],' +
      'x0=[a[positions[3*i]],[left<0?null:b[left],right<0?null:rights[right]]];',
  },
  range: { ...COUNTED, element: '' },
  // A trailing carriage return belongs to the line end. The last line may lack its newline.
  lines: {
    open: `let k=0;const t=block.text,e=block.end;`,
    loop: condition => `while(i<e && k<${ENGINE.sliceElements}${condition})`,
    element:
      `let j=t.indexOf('\\n',i);if(j<0)j=e;k++;` +
      `const s=i,z=j>i&&t.charCodeAt(j-1)===13?j-1:j,x0=t.slice(s,z);i=j+1;`,
    next: '',
    close: 'block.lines+=k;',
  },
}

function rangeElement({ first, step }: { first: number; step: number }): string {
  return first === 0 && step === 1 ? 'const x0=i;' : `const x0=${number(first)}+i*${number(step)};`
}

/** Writes a number as text that reads back as exactly that number. */
function number(value: number): string {
  return Object.is(value, -0) ? '(-0)' : `(${String(value)})`
}

function nest(
  spec: LoopSpec,
  at: number,
  closers: readonly string[],
  innermost: (x: string, closers: string) => string,
): string {
  const step = spec.steps[at]
  const x = `x${at}`
  const y = `x${at + 1}`
  const inside = (more: readonly string[]): string => nest(spec, at + 1, more, innermost)
  if (step === undefined) return innermost(x, closers.join(''))
  if (step.op === 'map') return `const ${y}=f${at}(${x});${inside(closers)}`
  if (step.op === 'filter') {
    const is = `q${at}`
    return `const ${is}=f${at}(${x});if(${is}){if(typeof ${is}==='object')w${at}(${is});const ${y}=${x};${inside(closers)}}`
  }
  const [list, more, j] = [`l${at}`, `m${at}`, `j${at}`]
  if (at === scannedStep(spec)) {
    // An element without a text goes to the function, whose error names the user's own line.
    return (
      `let cut;try{cut=textOf(${x})}catch{}let words=scanner.scan(cut,table);if(words<0)words=scanner.take(f${at}(${x}));` +
      `const places=scanner.places,keys=table.keys;for(let ${j}=0;${j}<words;${j}++){` +
      `const place=places[${j}],${y}=place>=0?keys[place]:scanner.word(${j});${inside(closers)}}`
    )
  }
  return (
    `let ${list}=f${at}(${x}),${more}=null;` +
    `if(!Array.isArray(${list})){${more}=chunked(${list});${list}=${more}.next();}` +
    `do{for(let ${j}=0;${j}<${list}.length;${j}++){const ${y}=${list}[${j}];` +
    inside([...closers, `if(${more}!==null)${more}.close();`]) +
    `}}while(${more}!==null&&(${list}=${more}.next()).length>0);`
  )
}
