import {
  captureFunction,
  linkClosures,
  type CaptureOptions,
  type TracedClosure,
} from '../../closure/index.ts'
import { checkFunction } from './arguments.ts'
import { partitioning } from './builders.ts'
import { user, type Lineage, type LineageFn, type Partitioning, type UserFunction } from './lineage.ts'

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
  return user(fn)
}

/** Wraps the function of an action. That runs now, so the function is captured only this once. */
export function actionFn(dataset: Operand, fn: UserFunction, action: string): LineageFn {
  return { kind: 'user', fn, captured: captured(dataset, fn, action) }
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

const ORDER_BY_KEY = /^(?:sortBy|sortByKey|repartitionAndSortWithinPartitions|min|max|top|takeOrdered)$/

function captured(
  { environment }: Pick<Operand, 'environment'>,
  fn: UserFunction,
  operator: string,
): TracedClosure {
  checkFunction(fn, operator)
  // `parseInt` is a key function, although it declares a radix.
  if (ORDER_BY_KEY.test(operator) && fn.length === 2 && fn !== parseInt)
    environment.onWarning(
      `${operator}() takes a key function, not a comparator, and passes one argument: write row => row.price`,
    )
  const closure = captureFunction(fn, { ...environment.capture, operator })
  for (const warning of closure.warnings) environment.onWarning(`${operator}(): ${warning}`)
  return closure
}
