import { fractionOf, reportOf, sumOf } from './loads.ts'
import { hasLongRows } from './relation.ts'
import { fractionText, loadText, tablesText } from './step-text.ts'
import { descriptionOf, isPartitioned, type Load, type Step, type StepInput } from './step.ts'
import { SHUFFLE_COST, PART_BYTES, type SqlTuning } from './tuning.ts'

/** A reason why more workers would not make a step faster. */
export interface Bottleneck {
  /** Deduplicates warnings of the same kind about the same tables. */
  key: string
  warning: string
}

/** With an explicit `tuning.parts`, smaller inputs never cause a warning. */
const LARGE_BYTES_MIN = 16 * 1024

/** A task is skewed if it gets `times` an even share, or `fraction` of all rows. */
const SKEW = { times: 4, fraction: 3 / 4 } as const

/** Finds large inputs that are broadcast, read by a single task, or skewed. The preceding steps must have run. */
export function bottlenecksOf(step: Step, tuning: SqlTuning): Bottleneck[] {
  const { how, what, parts, inputs = [], fullestTask } = reportOf(step, true)
  // A probe stops early, so its input size does not matter.
  if (fullestTask === undefined || step.purpose === 'probe') return []
  const floorBytes = tuning.parts === undefined ? PART_BYTES.min : LARGE_BYTES_MIN
  const isLarge = ({ bytes }: Load): boolean =>
    bytes > Math.max(tuning.broadcastBytes, tuning.wholeBytes, floorBytes)
  const place = how === 'whole' ? '' : ` in the step "${how}: ${what}"`
  const found = (kind: string, some: StepInput[], text: string, cause: string): Bottleneck => {
    const tables = tablesText(some.toSorted((a, b) => b.bytes - a.bytes))
    return { key: `${kind} ${tables}`, warning: `this query sends ${text} from ${tables}${place}, ${cause}` }
  }
  // Two or three tasks read a table for less than its shuffle would cost.
  const costFraction = Math.min(1, (parts - 1) / SHUFFLE_COST)
  const bottlenecks = inputs
    .filter(({ isBroadcast, bytes }) => isBroadcast && isLarge({ bytes: costFraction * bytes }))
    .map(input =>
      found('broadcast', [input], `each of ${parts} tasks ${loadText(input)}`, whyBroadcast(step)),
    )
  if (!isLarge(fullestTask)) return bottlenecks
  const partitioned = inputs.filter(({ isBroadcast }) => !isBroadcast)
  const whole = sumOf(partitioned)
  if (parts === 1) {
    const isPlanned = how === 'merge' && (whole.rows ?? Infinity) <= tuning.mergeRows
    return isPlanned
      ? []
      : [found('single', partitioned, `a single task ${loadText(whole)}`, whySingle(step))]
  }
  // Ranges of long rows are even in bytes, whereas loads are estimated from numbers of rows.
  const evenFraction = how === 'by range' && step.inputs.some(hasLongRows) ? 1 : 1 / parts
  if (fractionOf(fullestTask, whole) <= Math.min(SKEW.fraction, SKEW.times * evenFraction)) return bottlenecks
  const text = `one of ${parts} tasks ${fractionText(fullestTask, whole)}`
  return [...bottlenecks, found('skew', partitioned, text, whySkewed(step))]
}

function whyBroadcast({ how }: Step): string {
  return how === 'in place'
    ? 'because it has no equi-join condition, or one on another key than the other large tables'
    : "because it has no equi-join condition on the step's key"
}

function whySingle(step: Step): string {
  const { how, purpose } = step
  if (how === 'whole') return descriptionOf(step)
  if (how === 'by range') return whySkewed(step)
  if (how !== 'merge') return whyUnsplit(step)
  if (purpose === 'limit') return 'because its LIMIT or OFFSET counts all of them'
  return purpose === 'sort'
    ? 'because its ORDER BY is not partitioned by range'
    : 'because its aggregates or windows need them together'
}

function whySkewed(step: Step): string {
  if (step.how === 'by key') return 'because many rows have the same key'
  return step.how === 'by range' ? 'because many rows lie in one range of the key' : whyUnsplit(step)
}

function whyUnsplit({ inputs, parts }: Step): string {
  const partitioned = inputs.find(input => parts === 1 || isPartitioned(input))
  return partitioned?.relation.kind === 'stored'
    ? 'because a compressed text file, a JSON array or a Parquet row group cannot be split'
    : 'because an earlier step has left them in one partition'
}
