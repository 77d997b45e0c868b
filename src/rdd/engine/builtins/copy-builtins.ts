import { hasCode, ShoalError } from '../../../base/errors.ts'
import { copyRow, decodeRows, RowEncoder } from '../../../rows/index.ts'
import type { RowUse } from '../../plan/graph/calls.ts'
import type { BuiltinFactory, StreamFunction } from '../../task/stream-step.ts'
import { CopyCheck, type Obstacle } from '../calls/copy-check.ts'

/** Rows with a batch of their own are gathered into pairs of at least this size. */
const PAIR_BYTES_MIN = 16 * 1024

/** The two ends of the shuffle that holds a stored copy (lineage/stored-copies.ts). */
export const COPY_BUILTINS: Record<string, BuiltinFactory> = {
  /**
   * Pairs [partition, encoded rows].
   * @param isChecked Refuses rows whose copy its readers could tell from the original.
   * @param use Absent in the plans of 0.7.0.
   */
  storeRows: (original: string, isChecked: boolean, use: RowUse = 'objects'): StreamFunction =>
    async function* (chunks, partition) {
      const encoder = new RowEncoder()
      const check = isChecked ? new CopyCheck(use) : undefined
      const encode = (work: () => void): void => {
        try {
          work()
        } catch (error) {
          if (!hasCode(error, 'VALUE_REFUSED')) throw error
          throw unstorable(original, { reason: error.message, remedy: 'map them to plain objects' })
        }
      }
      for await (const rows of chunks) {
        for (const row of rows) {
          const obstacle = check?.obstacleIn(row)
          if (obstacle !== undefined) throw unstorable(original, obstacle)
          if (check?.needsExactEncoding) encode(() => encoder.appendExact(row))
          // The encoder holds rows for a while, and a function may reuse its object.
          else encode(() => encoder.append(copyRow(row)))
          // A refusal of the first row wastes the fewest calls.
          if (encoder.rows === 1) encode(() => encoder.flush())
          if (encoder.encodedBytes >= PAIR_BYTES_MIN) yield [[partition, encoder.take()]]
        }
      }
      encode(() => encoder.flush())
      if (encoder.encodedBytes > 0) yield [[partition, encoder.take()]]
    },
  storedRows: () => (pair: readonly [number, Uint8Array]) => decodeRows(pair[1]),
}

/** The requester finds the copy by the `value`. */
function unstorable(original: string, { reason, remedy }: Obstacle): ShoalError<'VALUE_REFUSED'> {
  return new ShoalError(
    'VALUE_REFUSED',
    { value: original, reason },
    `rows that are read twice cannot be stored (${reason}): ${remedy}`,
  )
}
