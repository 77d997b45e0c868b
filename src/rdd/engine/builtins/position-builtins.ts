import { ShoalError } from '../../../base/errors.ts'
import type { BuiltinFactory } from '../../task/stream-step.ts'

type Elements = Iterable<unknown>

/** Takes the elements of one partition in any number of slices, and keeps its position between them. */
type SliceFunction = (elements: Elements) => IterableIterator<unknown>

const starters = new WeakMap<object, (partition: number) => SliceFunction>()

/** Makes a function of mapPartitions that never looks ahead, so that input which arrives bit by bit need not be buffered. */
export function bySlices<Element>(
  start: (partition: number) => (elements: Iterable<Element>) => IterableIterator<unknown>,
): (elements: Iterable<Element>, partition: number) => IterableIterator<unknown> {
  const fn = (elements: Iterable<Element>, partition: number) => start(partition)(elements)
  starters.set(fn, start as (partition: number) => SliceFunction)
  return fn
}

/** Undefined unless `bySlices` has made the function. */
export function starterOf(fn: object): ((partition: number) => SliceFunction) | undefined {
  return starters.get(fn)
}

function numbered(
  first: (partition: number) => number,
  step: number,
  pair: (element: unknown, place: number, partition: number) => unknown,
): ReturnType<BuiltinFactory> {
  return bySlices(partition => {
    let place = first(partition) - step
    return function* (elements) {
      for (const element of elements) yield pair(element, (place += step), partition)
    }
  })
}

function moreThanCounted(partition: number): ShoalError<'TASK_NONDETERMINISTIC'> {
  return new ShoalError(
    'TASK_NONDETERMINISTIC',
    {},
    `zipWithIndex(): partition ${partition} has more elements than when it was counted, so indexes would repeat: ` +
      'checkpoint() the RDD first, or use zipWithUniqueId()',
  )
}

/** Builtins that pair each element with a number that follows from its position. */
export const POSITION_BUILTINS: Record<string, BuiltinFactory> = {
  /**
   * repartition: assigns targets round-robin, as pairs [target, element]. Each partition starts at a different target,
   * so that small ones spread evenly.
   */
  dealOut: (partitions: number) =>
    numbered(
      partition => partition,
      1,
      (element, place) => [place % partitions, element],
    ),
  /** zipWithIndex: pairs [element, index]. @param starts The first index of each partition. */
  indexFrom: (starts: readonly number[]) =>
    numbered(
      partition => starts[partition]!,
      1,
      (element, place, partition) => {
        if (place === starts[partition + 1]) throw moreThanCounted(partition)
        return [element, place]
      },
    ),
  /** zipByIndex: pairs [index, element]. */
  placesFirst: (starts: readonly number[]) =>
    numbered(
      partition => starts[partition]!,
      1,
      (element, place) => [place, element],
    ),
  uniqueIds: (partitions: number) =>
    numbered(
      partition => partition,
      partitions,
      (element, id) => [element, id],
    ),
}

const numberFirst = () =>
  function* (elements: Elements, partition: number) {
    for (const element of elements) yield [partition, element]
  }
const numberLast = () =>
  function* (elements: Elements, partition: number) {
    for (const element of elements) yield [element, partition]
  }

/** For the optimizer (see `builtinModel`). */
export const POSITION_MODELS: Record<string, BuiltinFactory> = {
  dealOut: numberFirst,
  indexFrom: numberLast,
  placesFirst: numberFirst,
  uniqueIds: numberLast,
}
