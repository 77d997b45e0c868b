import { decodeBatches, encodeRows, RowEncoder, TextSlices } from '../../rows/codec/index.ts'
import { invalid } from './branch.ts'
import { TaskMemory } from '../task/task-memory.ts'
import type { BucketState, EncoderState, FoldState } from './sinks/sinks.ts'
import type { GroupState, TableState } from './sinks/table-sinks.ts'
import { cogrouping } from './tables/folding.ts'
import { MapOutput } from './tables/map-output.ts'
import { SpillingTable } from './tables/spilling-table.ts'

/**
 * Makes an empty object of each kind that hot code works on. Some seconds after a job, V8 forgets the hidden classes that have no
 * object left, and with them all code that was optimised for them. The next job in a REPL would cost nearly as much as the first.
 */
export function specimens(): unknown[] {
  const memory = new TaskMemory(0).holding('')
  const spilling = new SpillingTable(cogrouping(2), { keys: memory, values: memory }, () => {})
  const output = new MapOutput(1, null, memory, () => {
    throw invalid('a specimen has no files')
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
  // A generator that stands in its middle holds the objects that it works with.
  return [states, output, new TextSlices(), joining, joining.next(), decoding, decoding.next()]
}
