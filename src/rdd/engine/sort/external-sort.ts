import { estimateBytes } from '../../../rows/codec/index.ts'
import { rowsBlock, type Block } from '../../task/blocks/block.ts'
import { compareValues } from '../../../rows/values/ordering.ts'
import type { RowsState } from '../sinks/sinks.ts'
import { sortRows } from './sort.ts'
import { SortedRuns } from '../tables/sorted-runs.ts'
import type { MemoryHolding } from '../../task/task-memory.ts'

/** The estimate measures one gathered row in so many. */
const MEASURE_EVERY = 16
/** What sorting takes for a row besides its value: place, key, order and digits. */
const ROW_BYTES = 40
/** Fewer rows are not worth a run. They stay in memory whatever the limits say. */
const RUN_ROWS_MIN = 256

/**
 * Sorts the rows of a partition: in memory as long as the task is granted enough, else as sorted runs on disk that
 * are merged at the end. Both ways give the same order, also of rows with equal keys.
 */
export class ExternalSort {
  /** The loop gathers rows here. The array is replaced when a run was written. */
  readonly state: RowsState = { rows: [] }
  readonly #memory: MemoryHolding
  readonly #keysOf: (rows: readonly unknown[]) => unknown[]
  readonly #ascending: boolean
  #runs: SortedRuns | undefined
  #measured = 0

  constructor(memory: MemoryHolding, keysOf: (rows: readonly unknown[]) => unknown[], ascending: boolean) {
    this.#memory = memory
    this.#keysOf = keysOf
    this.#ascending = ascending
  }

  /** Charges the rows gathered since the last call. Writes a run when the task has no room for them. */
  measure(): undefined {
    const { rows } = this.state
    let bytes = 0
    for (; this.#measured < rows.length; this.#measured += MEASURE_EVERY) {
      bytes += MEASURE_EVERY * (ROW_BYTES + estimateBytes(rows[this.#measured]))
    }
    if (this.#memory.tryGrow(bytes)) return undefined
    if (rows.length < RUN_ROWS_MIN) this.#memory.hold(bytes)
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

  /** Gives all rows in order. @param check Throws when the attempt should stop. */
  *sorted(check: () => void): Generator<Block, void, undefined> {
    if (this.#runs === undefined) {
      yield rowsBlock(this.#sortedRows())
      return
    }
    // In slices of the loops: with what comes last an empty block, which ends them all.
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
