import { hasCode, ShoalError } from '../../../base/errors.ts'
import { copyRow, decodeRows, RowEncoder, takeUndeclared } from '../../../rows/index.ts'
import type { BuiltinFactory, StreamFunction } from '../../task/stream-step.ts'

/** The two ends of the shuffle that holds a stored copy (lineage/stored-copies.ts). */
export const COPY_BUILTINS: Record<string, BuiltinFactory> = {
  /** Pairs [partition, encoded rows]. @param keepsClasses Refuses instances that would become plain objects. */
  storeRows: (original: string, keepsClasses: boolean): StreamFunction =>
    async function* (chunks, partition) {
      const encoder = new RowEncoder()
      const encode = (work: () => void): void => {
        try {
          work()
        } catch (error) {
          throw hasCode(error, 'VALUE_REFUSED') ? unstorable(original, error.message) : error
        }
        const [name] = keepsClasses && encoder.encodedBytes > 0 ? takeUndeclared() : []
        if (name !== undefined)
          throw unstorable(original, `instances of ${name || 'a class'} would lose their class`)
      }
      for await (const rows of chunks) {
        for (const row of rows) {
          // The encoder holds rows for a while, and a function may reuse its object.
          encode(() => encoder.append(copyRow(row)))
          // A refusal of the first row wastes the fewest calls.
          if (encoder.rows === 1) encode(() => encoder.flush())
          if (encoder.encodedBytes > 0) yield [[partition, encoder.take()]]
        }
      }
      encode(() => encoder.flush())
      if (encoder.encodedBytes > 0) yield [[partition, encoder.take()]]
    },
  storedRows: () => (pair: readonly [number, Uint8Array]) => decodeRows(pair[1]),
}

/** The requester finds the copy by the `value`. */
function unstorable(original: string, reason: string): ShoalError<'VALUE_REFUSED'> {
  return new ShoalError(
    'VALUE_REFUSED',
    { value: original, reason },
    `rows that are read twice cannot be stored (${reason}): map them to plain objects, or declare their class with mesh.registerClass()`,
  )
}
