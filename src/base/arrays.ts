/** Replacements for spread arguments, which overflow the stack at about 125,000 items. */

/** As `target.push(...items)`. @returns the new length */
export function pushAll<Item>(target: Item[], items: Iterable<NoInfer<Item>>): number {
  for (const item of items) target.push(item)
  return target.length
}

/** As `Math.max(floor, ...values)`. */
export function maxOf(values: Iterable<number>, floor = -Infinity): number {
  let max = floor
  for (const value of values) max = Math.max(max, value)
  return max
}

/** As `Math.min(ceiling, ...values)`. */
export function minOf(values: Iterable<number>, ceiling = Infinity): number {
  let min = ceiling
  for (const value of values) min = Math.min(min, value)
  return min
}
