import { generateFunction } from '../../../rows/codec/generated-function.ts'
import type { Block, SourceShape } from '../../task/blocks/block.ts'
import { ENGINE } from '../../task/config.ts'
import { flatMapDeclarations, flatMapCode, scannedStep, type LoopDeclarations } from './flat-map-code.ts'
import type { LoopSpec } from '../loop-spec.ts'
import { isPromise, notAwaited } from '../../../rows/values/awaited.ts'

/**
 * Generates one loop, as text, for each chain of narrow operators in a `Pipeline`, from source to sink:
 *
 *     return function(block,p,state){const a=block.a;…;for(;i<e;i++){const x0=a[i];if(f0(x0)){const x1=f1(x0);n++;}}…}
 *
 * The loop calls functions of the user by reference. Pipelines of other functions have their own copy of the loop: one
 * that has called many different functions runs at a third of the speed.
 */

/**
 * A generated loop. It processes up to 1024 elements of the block, starting at `position`.
 * @returns The next position, or -1 when the sink is done. An iterator if the sink yields.
 */
export type Loop<State, Result = number> = (block: Block, position: number, state: State) => Result

/** @param name Loops with the same name and text share their compiled code. */
export function compileLoop<State, Result = number>(spec: LoopSpec, name: string): Loop<State, Result> {
  const needs = flatMapDeclarations(spec)
  const parts = { ...spec.sink.parts, ...needs.parts }
  for (const [i, { op, fn, operator }] of spec.steps.entries()) {
    parts[`f${i}`] = fn
    if (op === 'filter') parts[`w${i}`] = refusingPromises(operator)
  }
  const text = loopCode(spec, Object.keys(parts), needs)
  const parameters = Object.keys(parts).map(part => `$${part}`)
  const make = generateFunction(parameters, text, name)
  return (make as (...values: unknown[]) => Loop<State, Result>)(...Object.values(parts))
}

function loopCode(spec: LoopSpec, parts: readonly string[], needs: LoopDeclarations): string {
  const { source, steps, sink } = spec
  const scanned = scannedStep(spec)
  const shape = SHAPES[source.kind]
  const element = source.kind === 'range' ? rangeElement(source) : shape.element
  const failed = shape.failed ?? `{${shape.open}${element}block.failedOn={element:x0}}`
  const stop = `${shape.close}${sink.close}return -1;`
  const chain = (body: (x: string) => string): string => `{${element}${nest(spec, 0, body)}}`
  const first = sink.first
  const pairs = source.kind === 'pairs' && steps.length === 0 ? sink.pairs : undefined
  const loops =
    (first === undefined ? '' : shape.loop(` && ${first.while}`) + chain(x => first.body(x))) +
    shape.loop('') +
    (pairs !== undefined
      ? `{const k=a[i],v=b[i];${pairs.body}}`
      : chain(x => {
          if (scanned >= 0) return sink.wordBody!(x, `x${scanned + 1}`)
          return source.kind === 'lines' && sink.lineBody !== undefined
            ? sink.lineBody(x)
            : sink.body(x, stop)
        }))
  const open = sink.open + (pairs?.open ?? '') + needs.open
  const guarded = sink.unwind === undefined ? loops : `try{${loops}}catch(error){${sink.unwind}throw error}`
  const constants = parts.map(part => `${part}=$${part}`)
  return (
    `'use strict';const ${constants.join(',')};${needs.define}${sink.define ?? ''}` +
    // The catch clause records the failing element for the error message.
    `return function${sink.yields ? '*' : ''}(block,p,state){let i=p,taken,isTaken=false;try{${shape.open}${open}${guarded}${shape.close}${sink.close}return i}` +
    `catch(error){i=block.failedAt??=i;${failed}${sink.yields ? 'state.failed(error);' : ''}throw error}}`
  )
}

/** A promise is truthy, so an async predicate would accept every element. */
function refusingPromises(operator: string): (value: unknown) => void {
  return value => {
    if (isPromise(value)) throw notAwaited(operator)
  }
}

interface ShapeCode {
  open: string
  loop(condition: string): string
  element: string
  close: string
  /** Records the element at which the loop threw. @default rebuilds the element */
  failed?: string
}

const COUNTED = {
  // After a pause, the slice ends where it would have ended.
  open: `let e=Math.min(p+${ENGINE.sliceElements}-(p-block.start)%${ENGINE.sliceElements},block.end);`,
  loop: (condition: string) => `for(;i<e${condition};i++)`,
  close: '',
}

const SHAPES: Record<SourceShape['kind'], ShapeCode> = {
  rows: { ...COUNTED, open: `${COUNTED.open}const a=block.a;`, element: 'const x0=a[i];' },
  returned: {
    ...COUNTED,
    open: `${COUNTED.open}const a=block.a,pulled=block.pulled;`,
    element:
      'if(pulled===undefined)taken=a[i];else{isTaken=false;const r=pulled.iterator.next();' +
      'if(r.done){pulled.isDone=true;block.end=e=i;break}taken=r.value}isTaken=true;const x0=taken;',
    failed: 'if(isTaken)block.failedOn={element:taken};',
  },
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
    open: `let k=0,e=block.end;const t=block.text;`,
    loop: condition => `while(i<e && k<${ENGINE.sliceElements}${condition})`,
    element:
      `let j=t.indexOf('\\n',i);if(j<0)j=e;k++;` +
      `const s=i,z=j>i&&t.charCodeAt(j-1)===13?j-1:j,x0=t.slice(s,z);i=j+1;`,
    close: 'block.lines+=k;',
    failed: '',
  },
}

function rangeElement({ first, step }: { first: number; step: number }): string {
  return first === 0 && step === 1 ? 'const x0=i;' : `const x0=${number(first)}+i*${number(step)};`
}

/** Writes a number as text that reads back as exactly that number. */
function number(value: number): string {
  return Object.is(value, -0) ? '(-0)' : `(${String(value)})`
}

function nest(spec: LoopSpec, at: number, innermost: (x: string) => string): string {
  const step = spec.steps[at]
  const x = `x${at}`
  const y = `x${at + 1}`
  if (step === undefined) return innermost(x)
  const inside = nest(spec, at + 1, innermost)
  if (step.op === 'map') return `const ${y}=f${at}(${x});${inside}`
  if (step.op === 'filter') {
    const is = `q${at}`
    return `const ${is}=f${at}(${x});if(${is}){if(typeof ${is}==='object')w${at}(${is});const ${y}=${x};${inside}}`
  }
  return flatMapCode(spec, at, inside)
}
