import type { WriteContext } from '../delta/write/transaction.ts'
import type { Batch } from './batch.ts'
import type { HeldCheckpoint } from './held-checkpoint.ts'

export async function checkTables(_context: WriteContext, _checkpoint: HeldCheckpoint): Promise<void> {}

/** The writes that carry the `txn` of one batch. */
export class BatchWrites implements Disposable {
  readonly txn: Batch['txn']

  constructor({ name, state: { head } }: HeldCheckpoint, _isReplay: boolean) {
    this.txn = { txnAppId: `${name}-${head.id}`, txnVersion: head.batch }
  }

  /** @returns the paths of the tables that have the batch */
  finish(): ReadonlySet<string> {
    return new Set()
  }

  [Symbol.dispose](): void {}
}
