import type { TableSaveOptions } from '../../../rdd/dataset/table-sink.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import type { Txn } from '../log/actions.ts'
import type { Snapshot } from '../log/snapshot.ts'

export type TxnOptions = Pick<TableSaveOptions, 'txnAppId' | 'txnVersion'>

/** What the writes of one call of `saveAsTable` or `execute` record. */
export interface WriteTxn extends Txn {
  /** Applies the rules of a batch to the version of a table that a write starts from. */
  admit?(path: string, table: Snapshot | undefined, signal?: AbortSignal): Promise<void>
}

type Call<T> = (txn?: WriteTxn) => Promise<T>

/** By `txnAppId`, because that is all that a write knows of its batch. It may even use another connection. */
export const openBatches = new Map<string, { run<T>(txn: Txn, call: Call<T>): Promise<T> }>()

/** Call it before the first `await`, so that a batch knows all its running writes. @throws PLAN_INVALID */
export function withTxn<T>(method: string, options: TxnOptions, call: Call<T>): Promise<T> {
  const { txnAppId: appId, txnVersion: version } = options
  if (appId === undefined && version === undefined) return call()
  const isVersion = version !== undefined && Number.isSafeInteger(version) && version >= 0
  if (typeof appId !== 'string' || appId === '' || !isVersion)
    throw invalid(`${method}(): pass both txnAppId, a name, and txnVersion, a whole number from 0 on`)
  return openBatches.get(appId)?.run({ appId, version }, call) ?? call({ appId, version })
}
