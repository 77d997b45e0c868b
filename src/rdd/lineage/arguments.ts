import { types } from 'node:util'
import { ShoalError } from '../../base/errors.ts'
import { notAwaited } from '../../rows/values/awaited.ts'

/** Checks of what operators and actions are called with. */

export function partitionCount(operator: string, count: number): number {
  if (!Number.isSafeInteger(count) || count < 1) {
    throw invalid(`${operator}(): the number of partitions must be a whole number from 1 on, not ${count}`)
  }
  return count
}

/** Bits of a place in a sketch whose estimates deviate by `relativeSD` of the true count. */
export function sketchPrecision(operator: string, relativeSD: number): number {
  const precision = Math.max(PRECISION_MIN, Math.ceil(2 * Math.log2(SKETCH_ERROR / relativeSD)))
  if (!(relativeSD > 0 && precision <= PRECISION_MAX)) {
    const least = (SKETCH_ERROR / 2 ** (PRECISION_MAX / 2)).toFixed(4)
    throw invalid(`${operator}(): the relative deviation must be at least ${least}, not ${relativeSD}`)
  }
  return precision
}

/** Deviation of a sketch of one place; 2^precision places divide it by 2^(precision/2). */
const SKETCH_ERROR = 1.054
const PRECISION_MIN = 4
/** 256 KiB a sketch. */
const PRECISION_MAX = 18

/**
 * Operators whose function may be an async one: they wait for it, or hand its promise on to one that does. All others
 * need what it gives at once.
 */
const TAKE_PROMISES: ReadonlySet<string> = new Set(
  (
    'map mapValues mapAsync flatMapAsync mapPartitions mapPartitionsWithIndex zipPartitions ' +
    'mapBatches forEach forEachAsync forEachPartition runJob'
  ).split(' '),
)

/** @throws PLAN_INVALID, VALUE_REFUSED */
export function checkFunction(fn: unknown, operator: string, purpose = ''): void {
  if (typeof fn !== 'function') throw invalid(`${operator}() needs a function${purpose}, not ${typeof fn}`)
  if (types.isAsyncFunction(fn) && !TAKE_PROMISES.has(operator)) throw notAwaited(`${operator}()`)
}

export function invalid(reason: string): ShoalError<'PLAN_INVALID'> {
  return new ShoalError('PLAN_INVALID', { reason }, reason)
}
