import type { CombineSpec, FunctionRef } from '../../plan/plan.ts'
import { DiskList } from './disk-list.ts'
import type { UserFunction } from '../loop-spec.ts'
import { retained } from '../../../rows/values/retained-string.ts'
import type { TaskSpill } from '../../task/task-spill.ts'

/** A list of values, in memory or on disk. */
export interface ValueList {
  readonly length: number
  at(index: number): unknown
  push(value: unknown): unknown
}

/**
 * What the reduce side makes of the values of one key, as plain functions. The generated loop has the same inlined;
 * these are for values that had to wait on disk.
 */
export interface Folding {
  /** How many lists a combined value has. */
  sides: number
  /**
   * Makes the combined value of a key from its first value. `side`: the parent of a cogroup that the value is of,
   * else 0.
   */
  create: (value: unknown, side: number) => unknown
  /** Merges one more value, and gives the new combined value. */
  merge: (combined: unknown, value: unknown, side: number) => unknown
  /** Gives the lists in a combined value, one for each side. Null where combined values are no lists. */
  lists: ((combined: unknown) => ValueList[]) | null
  /** Makes a combined value of other lists. */
  fromLists: (lists: ValueList[]) => unknown
}

/** Gives the folding of a shuffle that combines. One of kind `none` never asks for it. */
export function foldingOf(combine: CombineSpec, resolve: (ref: FunctionRef) => UserFunction): Folding {
  switch (combine.kind) {
    case 'none':
    case 'group':
      return GROUPING
    case 'reduce':
      return combining(null, resolve(combine.fn))
    case 'aggregate':
      return combine.mapSide
        ? combining(null, resolve(combine.mergeCombiners))
        : combining(resolve(combine.create), resolve(combine.mergeValue))
  }
}

const GROUPING: Folding = {
  sides: 1,
  create: value => [value],
  merge: (list, value) => {
    ;(list as ValueList).push(value)
    return list
  },
  lists: list => [list as ValueList],
  fromLists: lists => lists[0],
}

export function cogrouping(sides: number): Folding {
  return {
    sides,
    create: (value, side) => Array.from({ length: sides }, (_, i) => (i === side ? [value] : [])),
    merge: (lists, value, side) => {
      ;(lists as ValueList[])[side]!.push(value)
      return lists
    },
    lists: lists => lists as ValueList[],
    fromLists: lists => lists,
  }
}

function combining(create: UserFunction | null, merge: UserFunction): Folding {
  const made = create as ((value: unknown) => unknown) | null
  const merged = merge as (left: unknown, right: unknown) => unknown
  return {
    sides: 0,
    create: value => (made === null ? retained(value) : made(value)),
    merge: (combined, value) => merged(combined, value),
    lists: null,
    fromLists: lists => lists,
  }
}

/**
 * Moves the longest list of a table to disk.
 * @param force Even if that frees less than half of what all lists take.
 */
export function moveHeavyList(
  { lists, fromLists }: Folding,
  values: unknown[],
  spill: TaskSpill,
  force: boolean,
): DiskList | null {
  if (lists === null) return null
  let total = 0
  let heaviest: ValueList | undefined
  let at = -1
  for (let i = 0; i < values.length; i++) {
    for (const list of lists(values[i])) {
      if (list instanceof DiskList) continue
      total += list.length
      if (heaviest !== undefined && list.length <= heaviest.length) continue
      heaviest = list
      at = i
    }
  }
  if (heaviest === undefined || heaviest.length < (force ? 1 : HEAVY_MIN)) return null
  if (!force && 2 * heaviest.length < total) return null
  const onDisk = new DiskList(spill, heaviest as unknown[])
  values[at] = fromLists(lists(values[at]).map(list => (list === heaviest ? onDisk : list)))
  return onDisk
}

/** A shorter list is not worth a place of its own on disk. */
const HEAVY_MIN = 64
