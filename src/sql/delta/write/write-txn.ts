import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { TableSaveOptions } from '../../../rdd/dataset/saving/table-sink.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import type { Txn } from '../log/actions.ts'
import type { Snapshot } from '../log/snapshot.ts'
import type { CommittedVersions } from '../read/stale-reads.ts'

export type TxnOptions = Pick<TableSaveOptions, 'txnAppId' | 'txnVersion'>

/** What the writes of one call of `saveAsTable` or `execute` record. */
export interface WriteTxn extends Txn {
  /** Applies the rules of a batch to the version of a table that a write starts from. @returns whether to skip it */
  admit?(path: string, table: Snapshot | undefined, signal?: AbortSignal): Promise<boolean>
  /** Fails before a script runs if another call of the batch has written this table. */
  announce?(path: string): Promise<void>
  /**
   * Fails if another call of the batch has written this table outside the mesh, which records its `txn` itself.
   * @param markPartial Keeps a replay from taking that call for the whole batch.
   */
  admitExternal?(target: string, markPartial: () => Promise<void>): Promise<void>
  /** Tells the checkpoint that such a table may have the batch from now on. */
  beforeExternalCommit?(target: string): Promise<void>
  /** Adds the rows that a commit has written or changed to the figures of the batch. */
  countRows?(rowCount: number): void
}

type Call<T> = (txn?: WriteTxn) => Promise<T>

/** A batch that a loop of this process has yielded, and not finished. */
export interface OpenBatch {
  /** Runs a call of `saveAsTable` or `execute` that has the batch's `txnAppId`. */
  run<T>(txn: Txn, call: Call<T>): Promise<T>
  /** Its files or its table, each with the paths by which a write may read it. */
  readonly inputs: readonly (readonly string[])[]
  /** Whether the writes of this connection should have the batch's `txn`. */
  expectsTxn(connection: WriteState): boolean
  /** For a write that has read the whole batch. Undefined if skipping that write in a replay could lose rows. */
  lendTxn(path: string, isAppend: boolean): LentTxn | undefined
  /** Records a write that has committed without the `txn`, and warns once for each table. */
  noteMissingTxn(path: string, effect: WriteEffect): void
}

/** The most that a write does to the rows that its table had. */
export type WriteEffect = 'keeps' | 'updates' | 'removes'

/** The `txn` of a batch, in the hands of one write whose call has none. */
export interface LentTxn {
  txn: WriteTxn
  /** Call it before the commit. @returns true if an earlier write has used the `txn` on its table, so that it goes without */
  admitAsFurther(): Promise<boolean>
  end(hasFailed: boolean): void
}

/** By `txnAppId`, because that is all that a write knows of its batch. It may even use another connection. */
export const openBatches = new Map<string, OpenBatch>()

/** A condition on every commit that adds rows to one table. A loop imposes it, so the write itself passes nothing. */
export interface Fence {
  /** Those commits record it, beside a `txn` of their own. */
  readonly txn: Txn
  /** Aborts once no commit can pass any more, so that a write stops computing its rows. */
  readonly signal: AbortSignal
  /** Throws to abort the commit. @param table The version that the commit is to follow; undefined for a new table. */
  check(table: Snapshot | undefined, options: AbortOptions): Promise<void>
}

/** What a write records in its commit, which is true only if the commit follows certain versions. */
export interface CommitStamp {
  /** Further fields of `commitInfo`. */
  readonly info: Readonly<Record<string, unknown>>
  /** Table properties to set, or else to remove. */
  readonly properties: Readonly<Record<string, string | undefined>>
  /** Throws to abort the commit. @param table The version that the commit is to follow; undefined for a new table. */
  check(table: Snapshot | undefined): Promise<void>
}

/** By the path of the table. */
export type Fences = ReadonlyMap<string, Fence>

/** The part of a connection's state that writes use. `ConnectionState` is the whole. */
export interface WriteState {
  /** The fences of the `newRows` batches that are open now, by the path of the table. */
  readonly fences: Map<string, Fence>
  readonly committed: CommittedVersions
  /** The ids of the tables for which a warning has advised deletion vectors. */
  readonly advisedVectors: Set<string>
}

/** Fences the writes of a connection that begin from now on. @returns a function that ends that */
export function useFence({ fences }: WriteState, path: string, fence: Fence): () => void {
  fences.set(path, fence)
  return () => void (fences.get(path) === fence && fences.delete(path))
}

/** Call it before the first `await`. A write keeps its fences to the end, even if their batches end first. */
export function currentFences({ fences }: WriteState): Fences {
  return new Map(fences)
}

/** Call it before the first `await`, so that a batch knows all its running writes. @throws PLAN_INVALID */
export function withTxn<T>(method: string, options: TxnOptions, call: Call<T>): Promise<T> {
  const { txnAppId: appId, txnVersion: version } = options
  if (appId === undefined && version === undefined) return call()
  const isVersion = version !== undefined && Number.isSafeInteger(version) && version >= 0
  if (typeof appId !== 'string' || appId === '' || !isVersion)
    throw invalid(`${method}(): pass both txnAppId, a name, and txnVersion, a whole number from 0 on`)
  return openBatches.get(appId)?.run({ appId, version }, call) ?? call({ appId, version })
}
