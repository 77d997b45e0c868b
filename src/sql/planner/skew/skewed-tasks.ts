import { maxOf } from '../../../base/arrays.ts'
import type { MapRange } from '../../../rdd/plan/task.ts'

/** Decides which tasks of a shuffle join are split, and where. All amounts are weights: estimated bytes in memory. */

/** What one task reads of one input. */
export interface TaskShare {
  /** The amount from each map output. */
  byMap: readonly number[]
  /** The query's results over any parts of this input add up to the whole. */
  isDivisible: boolean
}

/** One task for each range of an input's map outputs. They all read the same buckets of the other inputs. */
export interface TaskSplit {
  input: number
  ranges: MapRange[]
}

/** A task is skewed above this multiple of the mean. */
const SKEWED_TIMES = 1.5
/** A new task is filled up to this multiple of the median. */
const FILLED_TIMES = 1.25
/** Ranges are planned no smaller than these fractions, which bound the number of tasks and the repeated work. */
const RANGE_MIN = { ofMean: 1 / 4, ofRepeated: 1 / 4, ofThreshold: 1 / 4 } as const
/** A split must promise to shorten the step to this fraction. */
const DURATION_MAX = 0.8

/**
 * Returns the split of each task, or undefined for one that stays whole.
 *
 * Of 8 tasks, seven read 100, and one reads 650 of a divisible input and 50 of another. The mean is 175, so that one is
 * skewed. A new task may take 1.25 × 100 − 50 = 75 of the 650, which is less than one of its 8 map outputs, so each gets
 * a task. The fullest then reads 131, and an even share is 175 + 7 × 50 / 8 = 219. Both are below 0.8 × 700.
 *
 * @param threshold A task that reads less is too short to split.
 */
export function splitsOf(tasks: readonly TaskShare[][], threshold: number): (TaskSplit | undefined)[] {
  const loads = tasks.map(shares => sum(shares.map(({ byMap }) => sum(byMap))))
  const mean = sum(loads) / loads.length
  const median = loads.toSorted((a, b) => a - b)[(loads.length - 1) >> 1]!
  return tasks.map((shares, task) => {
    const load = loads[task]!
    if (load <= Math.max(threshold, SKEWED_TIMES * mean)) return undefined
    const divisible = shares.map(({ byMap, isDivisible }) => (isDivisible ? sum(byMap) : 0))
    const divided = Math.max(...divisible)
    if (divided === 0) return undefined
    const input = divisible.indexOf(divided)
    const { byMap } = shares[input]!
    const repeated = load - divided
    const capacity = Math.max(
      FILLED_TIMES * median - repeated,
      RANGE_MIN.ofMean * mean,
      RANGE_MIN.ofRepeated * repeated,
      RANGE_MIN.ofThreshold * threshold,
    )
    const ranges = rangesWithin(byMap, capacity)
    // The step lasts as long as its fullest task, or as an even share of all work, which the repeats increase.
    const fullest = repeated + maxOf(ranges.map(range => sumIn(byMap, range)))
    const even = mean + ((ranges.length - 1) * repeated) / loads.length
    return Math.max(fullest, even) <= DURATION_MAX * load ? { input, ranges } : undefined
  })
}

/**
 * The input that tasks should slice by rows instead of keys, if any: a frequent key may exceed their memory, whereas
 * the other inputs fit.
 */
export function oversizedInput(tasks: readonly TaskShare[][], fitBytes: number): number | undefined {
  const amounts = tasks.map(shares => shares.map(({ byMap }) => sum(byMap)))
  const found = tasks[0]!.findIndex(({ isDivisible }, input) => {
    const ofInput = amounts.map(each => each[input]!)
    const isOversized = maxOf(ofInput) > Math.max(fitBytes, (SKEWED_TIMES * sum(ofInput)) / ofInput.length)
    return isDivisible && isOversized && amounts.every(each => sum(each) - each[input]! <= fitBytes)
  })
  return found === -1 ? undefined : found
}

/** Covers all map outputs, also empty ones. A range exceeds the capacity only if one output does. */
function rangesWithin(byMap: readonly number[], capacity: number): MapRange[] {
  const starts = [0]
  let filled = 0
  for (const [map, amount] of byMap.entries()) {
    if (filled > 0 && amount > 0 && filled + amount > capacity) {
      starts.push(map)
      filled = 0
    }
    filled += amount
  }
  return starts.map((start, at) => ({ start, end: starts[at + 1] ?? byMap.length }))
}

export function sumIn(byMap: readonly number[], { start, end }: MapRange): number {
  return sum(byMap.slice(start, end))
}

function sum(amounts: readonly number[]): number {
  return amounts.reduce((total, amount) => total + amount, 0)
}
