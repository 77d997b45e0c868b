import { estimateBytes } from '../../../rows/index.ts'
import { rowsBlock, type Block } from '../../task/blocks/block.ts'
import { compareValues } from '../../../rows/values/ordering.ts'
import type { RowsState } from '../sinks/sinks.ts'
import { sortRows } from './sort.ts'
import { SortedRuns } from '../tables/sorted-runs.ts'
import type { MemoryReservation } from '../../task/task-memory.ts'

/** The sampling interval of the size estimate, in rows. */
const MEASURE_EVERY = 16
/** The overhead of sorting a row: array slot, key, order and radix digits. */
const ROW_BYTES = 40
/** Fewer rows are not worth a run, and stay in memory regardless of the limits. */
const RUN_ROWS_MIN = 256

/**
 * The stable external merge sort behind a `Pipeline`'s sort step. Rows stay in memory while the task is granted enough,
 * and otherwise spill as sorted runs. The order is the same either way.
 */
export class ExternalSort {
  /** The loop appends rows here. The array is replaced after each spill. */
  readonly state: RowsState = { rows: [] }
  readonly #memory: MemoryReservation
  readonly #keysOf: (rows: readonly unknown[]) => unknown[]
  readonly #ascending: boolean
  #runs: SortedRuns | undefined
  #measured = 0

  constructor(
    memory: MemoryReservation,
    keysOf: (rows: readonly unknown[]) => unknown[],
    ascending: boolean,
  ) {
    this.#memory = memory
    this.#keysOf = keysOf
    this.#ascending = ascending
  }

  /** Reserves memory for the rows added since the last call, or spills a run if that fails. */
  measure(): undefined {
    const { rows } = this.state
    let bytes = 0
    for (; this.#measured < rows.length; this.#measured += MEASURE_EVERY) {
      bytes += MEASURE_EVERY * (ROW_BYTES + estimateBytes(rows[this.#measured]))
    }
    if (this.#memory.tryGrow(bytes)) return undefined
    if (rows.length < RUN_ROWS_MIN) this.#memory.forceGrow(bytes)
    else this.#writeRun()
    return undefined
  }

  #writeRun(): void {
    if (this.#runs === undefined) {
      const sign = this.#ascending ? 1 : -1
      const compare = (left: unknown, right: unknown): number => sign * compareValues(left, right)
      this.#runs = new SortedRuns(this.#memory.spill, { keysOf: this.#keysOf, compare })
    }
    this.#runs.add(this.#sortedRows())
    this.state.rows = []
    this.#measured = 0
    this.#memory.tryResize(0)
  }

  /** Yields all rows in order. @param check Throws when the attempt is cancelled. */
  *sorted(check: () => void): Generator<Block, void, undefined> {
    if (this.#runs === undefined) {
      yield rowsBlock(this.#sortedRows())
      return
    }
    // Each slice is a part of one logical block, which the empty block ends.
    for (const rows of this.#runs.merged([this.#sortedRows()], check)) {
      yield rowsBlock(rows, { isPart: true })
    }
    yield rowsBlock([])
  }

  #sortedRows(): unknown[] {
    const { rows } = this.state
    return sortRows(rows, this.#keysOf(rows), this.#ascending)
  }
}
