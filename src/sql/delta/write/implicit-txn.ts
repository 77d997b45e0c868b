import { AsyncLocalStorage } from 'node:async_hooks'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { recordingReads } from '../../../rdd/dataset/job-subjects.ts'
import type { Txn } from '../log/actions.ts'
import type { Snapshot } from '../log/snapshot.ts'
import {
  openBatches,
  type LentTxn,
  type OpenBatch,
  type TxnOptions,
  type WriteEffect,
  type WriteState,
  type WriteTxn,
} from './write-txn.ts'

/**
 * A stream's loop gets each batch with a `txn`, which tables record, so that a replayed batch is not written twice. A batch
 * is *open* while the loop's body runs. If the body writes its rows without the `txn`, the batch *lends* it to that write.
 */

/** One save or statement. */
interface Write {
  /** The paths that it has read so far. */
  reads: Set<string>
  batches: readonly OpenBatch[]
  lent?: LentTxn
}

const running = new AsyncLocalStorage<Write>()

/** The commits that hold the rows of a write. It may also widen a column, or compact the table. */
const ROW_OPERATIONS: ReadonlySet<string> = new Set(['WRITE', 'UPDATE', 'MERGE'])

/** Ends a write at its commit, because the table has the batch. */
class AlreadyWritten extends Error {}

/**
 * Gives a write the `txn` of the open batch that it reads, if its call has none. Only the write's jobs show what it
 * reads, so that is decided at its commit. Create it before the call's first `await`: only a call that begins during a
 * batch can come from a loop's body.
 */
export class ImplicitTxn {
  readonly #connection: WriteState
  readonly #batches: readonly OpenBatch[]
  /** Of the call's latest save or statement, if a `txn` could apply to it. */
  #latest: Write | undefined

  constructor(connection: WriteState, { txnAppId }: TxnOptions) {
    this.#connection = connection
    this.#batches =
      txnAppId === undefined ? [...openBatches.values()].filter(batch => batch.expectsTxn(connection)) : []
  }

  /**
   * Runs a save or statement.
   * @param isCumulative False for a write that may be repeated, such as an overwrite or a DELETE.
   * @param write If the table has the batch, it runs again with that `txn`, and so reports that it was skipped.
   */
  async run<T>(isCumulative: boolean, write: (txn?: WriteTxn) => Promise<T>): Promise<T> {
    this.#latest = undefined
    if (!isCumulative || this.#batches.length === 0) return await write()
    const current: Write = (this.#latest = { reads: new Set(), batches: this.#batches })
    let hasFailed = false
    try {
      return await running
        .run(current, () => recordingReads(current.reads, write))
        .catch((error: unknown) => {
          if (error instanceof AlreadyWritten) return write(current.lent?.txn)
          throw error
        })
    } catch (error) {
      hasFailed = true
      throw error
    } finally {
      current.lent?.end(hasFailed)
    }
  }

  /** Call it after a save or statement that a repeated batch would run again. */
  noteWritten(path: string, effect: WriteEffect, rowCount?: number): void {
    const latest = this.#latest
    if (latest?.lent !== undefined) return latest.lent.txn.countRows?.(rowCount ?? 0)
    const isHarmless = rowCount === 0 && latest !== undefined && batchReadBy(latest) !== undefined
    // The loop that fences a table repeats no write to it, even inside the batch of another loop.
    if (isHarmless || this.#connection.fences.has(path)) return
    for (const batch of this.#batches) batch.noteMissingTxn(path, effect)
  }
}

/** The `txn` for a commit that has none. @throws if the table has that batch, which `ImplicitTxn` handles */
export async function implicitTxn(
  { path, base, operation }: { path: string; base: Snapshot | undefined; operation: string },
  { signal }: AbortOptions,
): Promise<Txn | undefined> {
  const write = running.getStore()
  if (write === undefined || !ROW_OPERATIONS.has(operation)) return undefined
  const lent = write.lent ?? wholeBatchReadBy(write)?.lendTxn(path, operation === 'WRITE')
  if (lent === undefined) return undefined
  write.lent = lent
  if (await lent.admitAsFurther()) return undefined
  if ((await lent.txn.admit?.(path, base, signal)) === true) throw new AlreadyWritten()
  return lent.txn
}

/** A write that reads two batches belongs to neither. */
function batchReadBy({ batches, reads }: Write): OpenBatch | undefined {
  const [only, other] = batches.filter(({ inputs }) => inputs.some(paths => isRead(paths, reads)))
  return other === undefined ? only : undefined
}

/** A table takes one write with the `txn`, and a write of some files may be followed by one of the others. */
function wholeBatchReadBy(write: Write): OpenBatch | undefined {
  const batch = batchReadBy(write)
  return batch?.inputs.every(paths => isRead(paths, write.reads)) ? batch : undefined
}

function isRead(paths: readonly string[], reads: ReadonlySet<string>): boolean {
  return paths.some(path => reads.has(path))
}
