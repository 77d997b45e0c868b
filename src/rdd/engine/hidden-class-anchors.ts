import { decodeBatches, encodeRows, RowEncoder, TextSlices } from '../../rows/index.ts'
import { invalid } from './branch.ts'
import { TaskMemory } from '../task/task-memory.ts'
import type { BucketState, EncoderState, FoldState } from './sinks/sinks.ts'
import type { GroupState, TableState } from './sinks/table-sinks.ts'
import { cogrouping } from './tables/aggregator.ts'
import { ShuffleWriter } from './tables/shuffle-writer.ts'
import { SpillingTable } from './tables/spilling-table.ts'

/**
 * Creates an empty instance of each class that hot code uses. Seconds after a job, V8 collects hidden classes without
 * instances, and discards the code optimised for them. The next job in a REPL would then be nearly as slow as the
 * first.
 */
export function hiddenClassAnchors(): unknown[] {
  const memory = new TaskMemory(0).reservation('')
  const spilling = new SpillingTable(cogrouping(2), { keys: memory, values: memory }, () => {})
  const output = new ShuffleWriter(1, null, memory, () => {
    throw invalid('an anchor has no files')
  })
  output.open(0)
  const { table } = spilling
  const states: [TableState, GroupState, BucketState, EncoderState, FoldState] = [
    { table, spilling: null },
    { table, spilling, valueBytes: 0, seen: 0, isClosed: false },
    { output },
    { encoder: new RowEncoder() },
    { value: undefined, started: false },
  ]
  const joining = spilling.join({ keepsLeft: false, keepsRight: false }, () => {})[Symbol.iterator]()
  const decoding = decodeBatches(encodeRows([0]))
  // A suspended generator keeps its locals alive.
  return [states, output, new TextSlices(), joining, joining.next(), decoding, decoding.next()]
}
