import { isPlainData, treatmentOf, type Treatment } from '../../closure/index.ts'
import { decodeRows } from '../../codec/index.ts'
import type { FunctionRef, Plan } from '../../plan/plan.ts'
import type { Branch } from '../branch.ts'

/** A function that a sink calls with each element. */
export interface SinkFunction {
  fn: FunctionRef
  /**
   * The function folds: its first argument is what it has made of the elements before, beginning with this encoded
   * value.
   */
  zero?: Uint8Array
}

/** All arguments of a call are parts of rows. No function of a step or sink gets more than three. */
const ALL_GIVEN = [true, true, true]

/** Builtins that leave rows as they are when the functions that they are built around do. */
const READING: ReadonlySet<string> = new Set(
  'identity not compose pairKey pairValue swap keyBy keyByPairKey withNull mapValues flatMapValues elementsOnly indexFirst'.split(
    ' ',
  ),
)

/**
 * Whether several tasks may share the elements that go through this branch into its sink. They may when no function
 * there changes an element, or keeps a part of one where somebody could change it later, and when the engine itself
 * does not look into elements: its encoder reads arrays of all kinds, and V8 turns arrays of numbers that such code
 * reads into arrays of boxed ones, which are twice as slow for all jobs to come.
 * @param sink The functions that the sink calls. Undefined when the engine encodes the elements that reach the sink,
 *   or looks into them.
 */
export function areLeftAlone(
  { closures }: Plan,
  { steps }: Branch,
  sink: readonly SinkFunction[] | undefined,
): boolean {
  for (const { step } of steps) {
    if (step.op === 'stream' || step.op === 'sort') return false
    const treatment = treatmentBy(closures, step.fn, ALL_GIVEN)
    if (treatment === 'unsafe') return false
    // What follows sees nothing of the elements.
    if (treatment === 'apart' && step.op !== 'filter') return true
  }
  if (sink === undefined) return false
  return sink.every(({ fn, zero }) => {
    if (zero === undefined) return treatmentBy(closures, fn, ALL_GIVEN) === 'apart'
    return treatmentBy(closures, fn, [false, true]) === 'apart' && isPlainData(decodeRows(zero))
  })
}

function treatmentBy(
  closures: readonly Uint8Array[],
  ref: FunctionRef,
  given: readonly boolean[],
): Treatment {
  // Another function may put anything into a variable that they share.
  if (ref.kind === 'closure')
    return ref.links?.variables.length ? 'unsafe' : treatmentOf(closures[ref.id]!, given)
  if (!READING.has(ref.name)) return 'unsafe'
  const parts = (ref.fns ?? []).map(fn => treatmentBy(closures, fn, ALL_GIVEN))
  return parts.includes('unsafe') ? 'unsafe' : 'returned'
}
