import {
  captureFunction,
  linkClosures,
  secondParameterOf,
  type CaptureOptions,
  type TracedClosure,
} from '../../closure/index.ts'
import { checkFunction, invalid } from './arguments.ts'
import { partitioning } from './builders.ts'
import type { Lineage, LineageFn, Partitioning, UserFunction } from './lineage.ts'

/** The RDD that an operator or action is called on: its lineage, and the settings for capturing user functions. */
export interface Operand {
  readonly lineage: Lineage
  readonly environment: CaptureEnvironment
}

export interface CaptureEnvironment {
  /** Limits of closures, and the global object of a REPL. */
  capture: Omit<CaptureOptions, 'operator'>
  /** Receives each formatted warning about a captured function. */
  onWarning: (text: string) => void
}

/**
 * Wraps a user function for a lineage. Its captured values are read when an action runs. A trial capture here (about
 * 0.2 ms) reports unserializable values at the operator's call site.
 * @throws CLOSURE_REFUSED naming variable, file and line.
 */
export function operatorFn(
  parent: Pick<Operand, 'environment'>,
  fn: UserFunction,
  operator: string,
): LineageFn {
  linkClosures([captured(parent, fn, operator).trace])
  return noted({ kind: 'user', fn }, operator)
}

/** Wraps the function of an action. That runs now, so the function is captured only this once. */
export function actionFn(dataset: Operand, fn: UserFunction, action: string): LineageFn {
  return noted({ kind: 'user', fn, captured: captured(dataset, fn, action) }, action)
}

/** Partitioning by an operator's optional `numPartitions` and `partitionFunc`. */
export function partitionedBy(
  parent: Operand,
  operator: string,
  numPartitions: number | undefined,
  partitionFunc: UserFunction | undefined,
): Partitioning {
  const fn = partitionFunc === undefined ? undefined : operatorFn(parent, partitionFunc, operator)
  return partitioning(operator, numPartitions, fn)
}

const calledForEffects = new WeakSet<LineageFn>()

/** Whether the function's operator ignores what it returns. */
export function dropsResult(fn: LineageFn): boolean {
  return calledForEffects.has(fn)
}

const setups = new WeakSet<LineageFn>()

/** Like `operatorFn`, for a `setup`. Workers keep what it has captured for later jobs. */
export function setupFn(parent: Operand, fn: UserFunction, operator: string): LineageFn {
  const setup = operatorFn(parent, fn, operator)
  setups.add(setup)
  return setup
}

export function isSetup(fn: LineageFn): boolean {
  return setups.has(fn)
}

function noted(fn: LineageFn, operator: string): LineageFn {
  if (operator.startsWith('forEach')) calledForEffects.add(fn)
  return fn
}

const ORDER_BY_KEY = /^(?:sortBy|sortByKey|repartitionAndSortWithinPartitions|min|max|top|takeOrdered)$/

function captured(
  { environment }: Pick<Operand, 'environment'>,
  fn: UserFunction,
  operator: string,
): TracedClosure {
  checkFunction(fn, operator)
  const closure = captureFunction(fn, { ...environment.capture, operator })
  if (ORDER_BY_KEY.test(operator) && fn.length === 2) checkKeyFunction(closure, operator, environment)
  for (const warning of closure.warnings) environment.onWarning(`${operator}(): ${warning}`)
  return closure
}

/** @throws PLAN_INVALID for a function that needs a second argument */
function checkKeyFunction(
  { root, nodes }: TracedClosure,
  operator: string,
  environment: CaptureEnvironment,
): void {
  // Built-ins such as `parseInt` are key functions. Those of packages often pass optional arguments on.
  if (root.kind !== 'node') return
  const node = nodes[root.id]
  const use = node?.kind === 'function' ? secondParameterOf(node.source) : 'unclear'
  const text = `${operator}() takes a key function, not a comparator, and passes one argument: write row => row.price`
  if (use === 'needed') throw invalid(text)
  if (use === 'unclear') environment.onWarning(text)
}
