import type { AnyNode, Function as FunctionSyntax } from 'acorn'
import type { Primitive } from '../closure-graph.ts'
import type { Variable } from '../syntax/scopes.ts'
import type { Key, WholeNeed } from './need.ts'

/** The abstract values of the analysis. Each stands for many values of a real run, and an expression evaluates to a set of them. */

export type Value =
  | Constant
  | Input
  | Container
  | Closure
  | Builtin
  | Handle
  | typeof PRIMITIVE
  | typeof UNKNOWN
export type Values = readonly Value[]
/** The values that a variable or property may ever have. It only grows. */
export type Cell = Set<Value>

export const PRIMITIVE = { kind: 'primitive' } as const
/** May be or do anything. It holds no input, unless that input is needed whole. */
export const UNKNOWN = { kind: 'unknown' } as const

export interface Constant {
  kind: 'constant'
  value: Primitive
}

/** An argument, or a property of one, with what has been read of it. */
export interface Input {
  kind: 'input'
  from?: { parent: Input; key: Key }
  children: Map<Key, Input>
  /** Names the first function that reads the whole input; absent if none does. */
  whole?: WholeNeed
  /** Unknown code has seen it, and may have given it methods. */
  isExposed?: boolean
  /** It stands for plain data of unknown shape instead of an argument, so reads are not recorded. */
  isUntracked?: boolean
}

/** A part of an argument, as the caller has passed it. */
export interface Origin {
  argument: number
  path: readonly Key[]
}

/** The objects that one expression creates, or a captured object. */
export interface Container {
  kind: 'container'
  type: 'object' | 'array' | 'iterator' | 'map' | 'set' | 'native'
  fields: Map<string, Cell>
  /** Values under unknown keys, which includes the elements of collections. */
  others: Cell
  /** Inputs whose properties were copied into it. */
  spreads: Cell
  /** The fields that it is created with, and whether each overrides a field of the same name in `spreads`. */
  initial: Map<string, boolean>
  isCaptured?: boolean
  /** The function reads a property of it by a constant key. */
  isReadByKey?: boolean
  isExposed?: boolean
  /** The time of a captured Date. */
  time?: number
}

/** A function whose source is known. */
export interface Closure {
  kind: 'closure'
  code(): Code
  /** The call that created it; absent if it was captured. */
  parent?: Frame
  /** Resolves a name that its source does not declare. */
  free(name: string): Values
  /** The captured values through which it could change state. */
  captures(): Values
  /** "describe (job.ts:12)"; undefined for Shoal's own functions and anonymous ones. */
  label: string | undefined
  /** It was passed to `pure()`, or created during a call of such a function. */
  isPure: boolean
}

export interface Code {
  syntax: AnyNode & FunctionSyntax
  /** The declaration of each identifier that is not free. */
  variables: ReadonlyMap<AnyNode, Variable>
}

/** A function or namespace of the standard library, such as `Math.max`. */
export interface Builtin {
  kind: 'builtin'
  name: string
}

/** A broadcast of plain data, or an accumulator. */
export type Handle =
  | { kind: 'broadcast' }
  | {
      kind: 'accumulator'
      /** The user's functions, for a custom accumulator. `zero` is absent if that is plain data. */
      custom?: { add: Values; zero?: Values }
    }

/** All calls of one function from one site. */
export interface Frame {
  closure: Closure
  caller: Frame | undefined
  variables: Map<Variable, Cell>
  receiver: Cell
  returned: Cell
  yielded: Cell
  sites: Map<AnyNode, Site>
}

/** An allocation site: what one expression of a frame creates. Every pass reuses it, so the values stay finite. */
export interface Site {
  containers: Map<string, Container>
  calls: Map<Closure, Frame>
  closure?: Closure
}

export interface Call {
  site: Site
  receiver: Values
  args: readonly Values[]
  /** All arguments from the first spread on. */
  spread?: Values | undefined
}

/**
 * What a value may contain, in ascending order: plain data of the task's own; also captured objects, which outlive the
 * task; or also functions, accessors and unknown objects.
 */
export const LEVELS = { own: 0, shared: 1, unknown: 2 } as const
export type Level = (typeof LEVELS)[keyof typeof LEVELS]

export function higher(left: Level, right: Level): Level {
  return left > right ? left : right
}

/** Thrown for syntax that the analysis does not know, and when it takes too long. */
export class Unsupported extends Error {}

export function newContainer(type: Container['type']): Container {
  return {
    kind: 'container',
    type,
    fields: new Map(),
    others: new Set(),
    spreads: new Set(),
    initial: new Map(),
  }
}

export function newSite(): Site {
  return { containers: new Map(), calls: new Map() }
}

export function siteOf(node: AnyNode, frame: Frame): Site {
  return frame.sites.getOrInsertComputed(node, newSite)
}

export function isNullish(value: Value): boolean {
  return value.kind === 'constant' && (value.value === null || value.value === undefined)
}

export function isList(value: Value): value is Container & { type: 'array' | 'iterator' } {
  return value.kind === 'container' && (value.type === 'array' || value.type === 'iterator')
}

/** The name of the row's field that the value is, if it is one. */
export function fieldName(value: Value, row: Input): string | undefined {
  const from = value.kind === 'input' ? value.from : undefined
  return from?.parent === row && typeof from.key === 'string' ? from.key : undefined
}
