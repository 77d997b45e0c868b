import { printable } from '../printable.ts'

/** Fewer than 20 samples give no useful shares. */
const SAMPLED_MS_MIN = 500
const PERCENT_MIN = 10
const CLEAR_PERCENT_MIN = 50
const LINES_MAX = 3

interface Samples {
  sampledMs: number
  functions: readonly { name: string; file: string; line: number; ms: number }[]
}

export interface SampledLines {
  /** The functions that took a notable share of the sampled time, largest first, as in `words.ts:4 (token)`. */
  lines: { place: string; percent: number }[]
  /** The first took at least half. Otherwise the slowest may be one that the samples do not identify. */
  isClear: boolean
}

/** What `shoal job` and the web UI say of a stage's samples. Undefined if there are too few. */
export function sampledLines(samples: Samples | undefined): SampledLines | undefined {
  if (samples === undefined || samples.sampledMs < SAMPLED_MS_MIN) return undefined
  const lines = samples.functions
    .map(({ name, file, line, ms }) => ({
      place: printable(`${file}:${line}${name === '' ? '' : ` (${name})`}`),
      percent: Math.round((100 * ms) / samples.sampledMs),
    }))
    .filter(({ percent }) => percent >= PERCENT_MIN)
    .slice(0, LINES_MAX)
  return { lines, isClear: (lines[0]?.percent ?? 0) >= CLEAR_PERCENT_MIN }
}
