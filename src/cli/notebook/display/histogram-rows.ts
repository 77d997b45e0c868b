import { textOf } from './rows-table.ts'

const DIGITS_MIN = 3
/** Enough digits to distinguish any two doubles. */
const DIGITS_MAX = 17

/** A row for each bucket, if the value is what `rdd.histogram()` returns. Two rows of a table never match: their lengths are equal. */
export function histogramRows(value: unknown): { bucket: string; count: unknown }[] | undefined {
  if (!Array.isArray(value) || value.length !== 2) return undefined
  const [bounds, counts]: unknown[] = value
  if (!Array.isArray(bounds) || !Array.isArray(counts)) return undefined
  if (bounds.length !== counts.length + 1 || !counts.every(Number.isInteger)) return undefined
  const labels = labelsOf(bounds)
  return counts.map((count: unknown, at) => ({ bucket: `${labels[at]} – ${labels[at + 1]}`, count }))
}

/** Numbers are rounded, but not so far that two bars get the same label, or that buckets of one width seem to differ. */
function labelsOf(bounds: readonly unknown[]): string[] {
  if (!bounds.every(bound => typeof bound === 'number')) return bounds.map(bound => textOf(bound))
  const widths = bounds.slice(1).map((bound, at) => bound - bounds[at]!)
  const tolerance = widths.reduce((least, width) => (width < least ? width : least), Infinity) / 100
  for (let digits = DIGITS_MIN; digits < DIGITS_MAX; digits++) {
    const rounded = bounds.map(bound => Number(bound.toPrecision(digits)))
    if (!rounded.some((near, at) => Math.abs(near - bounds[at]!) > tolerance)) return rounded.map(String)
  }
  return bounds.map(String)
}
