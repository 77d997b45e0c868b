import { invalid } from '../../../rdd/lineage/arguments.ts'
import type { TableSaveOptions } from '../../../rdd/dataset/table-sink.ts'
import type { Txn } from '../log/actions.ts'
import type { WriteContext } from './transaction.ts'

/** A call of `saveAsTable` or `execute`, whose writes record `txn` if there is one. */
export interface TxnCall {
  txn?: Txn
  /** Surrounds each write to a table, with all its reruns. */
  guard<T extends { skipped?: boolean }>(
    context: WriteContext,
    path: string,
    write: () => Promise<T>,
  ): Promise<T>
}

/** Applies its rules to the calls that carry its `txnAppId`. */
export interface OpenBatch {
  run<T>(txn: Txn, call: (within: TxnCall) => Promise<T>): Promise<T>
}

/** By `txnAppId`, because that is all that a write knows of its batch. It may even use another connection. */
export const openBatches = new Map<string, OpenBatch>()

/** Call it before the first `await`, so that a batch knows all its running writes. @throws PLAN_INVALID */
export function withTxn<T>(
  method: string,
  { txnAppId: appId, txnVersion: version }: Pick<TableSaveOptions, 'txnAppId' | 'txnVersion'>,
  call: (within: TxnCall) => Promise<T>,
): Promise<T> {
  const unguarded: TxnCall = { guard: (_context, _path, write) => write() }
  if (appId === undefined && version === undefined) return call(unguarded)
  const isVersion = version !== undefined && Number.isSafeInteger(version) && version >= 0
  if (typeof appId !== 'string' || appId === '' || !isVersion)
    throw invalid(`${method}(): pass both txnAppId, a name, and txnVersion, a whole number from 0 on`)
  const txn = { appId, version }
  return openBatches.get(appId)?.run(txn, call) ?? call({ ...unguarded, txn })
}
