import { ShoalError } from '../../base/errors.ts'
import { invalid } from '../../rdd/lineage/arguments.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import { undoingVersion } from '../delta/write/save-warnings.ts'
import type { WriteContext } from '../delta/write/transaction.ts'
import { openBatches, type WriteTxn } from '../delta/write/write-txn.ts'
import type { Batch } from './batch.ts'
import type { CheckpointHead } from './checkpoint-record.ts'
import type { HeldCheckpoint } from './held-checkpoint.ts'
import type { Retry } from './outages.ts'

/**
 * A table skips a `txn` that it has, which is right only if it has it from the same batch. So a table enters
 * `head.tables` only while it lacks the current batch, and a replay trusts no other. Forgetting one is therefore safe.
 */

/** Beyond this number, a checkpoint forgets the tables that were written longest ago. */
const TABLES_MAX = 100

type KnownTable = CheckpointHead['tables'][number]

/** Compares a checkpoint with the tables that its batches have written. @throws CHECKPOINT_INVALID */
export async function checkTables(context: WriteContext, checkpoint: HeldCheckpoint): Promise<void> {
  const [{ files, signal }, { head }] = [context, checkpoint.state]
  const highest = head.unfinished === undefined ? head.batch - 1 : head.batch
  for (const { path, batch } of head.tables) {
    const table = await loadSnapshot(files, path, { signal })
    const txn = table?.transactions.get(appIdOf(checkpoint))
    await checkVersion(checkpoint, { path, batch }, txn?.version, highest, signal)
    if (batch === undefined || (txn && !(await undoingVersion(files, table!, txn, { signal })))) continue
    context.warn(
      `${path} was dropped, renamed, emptied, replaced or restored, so it lacks earlier batches of the checkpoint ${checkpoint.name}: ` +
        `to process them again, empty all tables that the loop writes and run \`shoal streams remove ${checkpoint.name}\``,
    )
    await update(checkpoint, tables => tables.map(each => (each.path === path ? { path } : each)))
  }
}

/** The paths of the tables that have committed the unfinished batch. */
export async function tablesWithBatch(context: WriteContext, checkpoint: HeldCheckpoint): Promise<string[]> {
  const { batch, tables } = checkpoint.state.head
  const paths: string[] = []
  for (const { path } of tables) {
    const table = await loadSnapshot(context.files, path, { signal: context.signal })
    if (table?.transactions.get(appIdOf(checkpoint))?.version === batch) paths.push(path)
  }
  return paths
}

/** The writes that carry the `txn` of one batch. Each table takes one. */
export class BatchWrites implements Disposable {
  readonly txn: Batch['txn']
  readonly #checkpoint: HeldCheckpoint
  readonly #isReplay: boolean
  readonly #retry: Retry
  /** For each table, the call that is writing it or has succeeded. */
  readonly #writers = new Map<string, WriteTxn>()
  /** The tables that have passed the check. From then on, a write that failed may have committed. */
  readonly #admitted = new Set<string>()
  #runningCount = 0

  constructor(
    _context: WriteContext,
    checkpoint: HeldCheckpoint,
    { isReplay, retry }: { isReplay: boolean; retry: Retry },
  ) {
    this.#retry = retry
    this.txn = { txnAppId: appIdOf(checkpoint), txnVersion: checkpoint.state.head.batch }
    this.#checkpoint = checkpoint
    this.#isReplay = isReplay
    openBatches.set(this.txn.txnAppId, this)
  }

  /** Runs a call of `saveAsTable` or `execute`. */
  async run<T>(given: WriteTxn, call: (txn: WriteTxn) => Promise<T>): Promise<T> {
    if (given.version !== this.txn.txnVersion)
      throw invalid(`batch ${this.txn.txnVersion} cannot write txnVersion ${given.version}: pass its own txn`)
    const txn: WriteTxn = { ...given, admit: (...table) => this.#admit(txn, ...table) }
    this.#runningCount++
    try {
      return await this.#retry(() => call(txn))
    } catch (error) {
      // A script is retried as a whole, including its statements that have succeeded.
      for (const [path, writer] of this.#writers) if (writer === txn) this.#writers.delete(path)
      throw error
    } finally {
      this.#runningCount--
    }
  }

  /** @returns the checkpoint's tables after the batch @throws PLAN_INVALID if a write is still running */
  finish(): KnownTable[] {
    if (this.#runningCount > 0) throw invalid('the loop went on while a write was running: await each write')
    // Only now is it known which tables a replay needs.
    const keptCount = Math.max(TABLES_MAX, this.#admitted.size)
    const rank = ({ path, batch = -1 }: KnownTable) =>
      this.#admitted.has(path) ? this.txn.txnVersion : batch
    return this.#checkpoint.state.head.tables
      .toSorted((a, b) => rank(b) - rank(a))
      .slice(0, keptCount)
      .map(table => (this.#writers.has(table.path) ? { ...table, batch: this.txn.txnVersion } : table))
  }

  [Symbol.dispose](): void {
    // A successor in this process may have taken the checkpoint over.
    if (openBatches.get(this.txn.txnAppId) === this) openBatches.delete(this.txn.txnAppId)
  }

  async #admit(txn: WriteTxn, path: string, table?: Snapshot, signal?: AbortSignal): Promise<void> {
    if ((this.#writers.get(path) ?? txn) !== txn)
      throw invalid(`this batch writes ${path} twice, but a table takes only its first write: combine them`)
    this.#writers.set(path, txn)
    const [checkpoint, recorded] = [this.#checkpoint, table?.transactions.get(txn.appId)?.version]
    const known = checkpoint.state.head.tables.find(each => each.path === path)
    const mayHaveBatch = known !== undefined && (this.#isReplay || this.#admitted.has(path))
    // The check fails, and must do so in the replay too.
    if (known !== undefined && !mayHaveBatch && recorded === txn.version)
      await update(checkpoint, tables => tables.filter(each => each.path !== path))
    await checkVersion(checkpoint, known ?? { path }, recorded, txn.version - (mayHaveBatch ? 0 : 1), signal)
    if (known === undefined) await update(checkpoint, tables => [...tables, { path }])
    this.#admitted.add(path)
  }
}

function appIdOf({ name, state }: HeldCheckpoint): string {
  return `${name}-${state.head.id}`
}

function update(checkpoint: HeldCheckpoint, change: (tables: KnownTable[]) => KnownTable[]): Promise<void> {
  return checkpoint.write(state => state.next({ tables: change(state.head.tables) }))
}

/** A table's version must lie between its last finished batch and `highest`. @throws CHECKPOINT_INVALID */
async function checkVersion(
  checkpoint: HeldCheckpoint,
  { path, batch = 0 }: KnownTable,
  recorded: number | undefined,
  highest: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (recorded === undefined || (batch <= recorded && recorded <= highest)) return
  // The table is also ahead of a holder that has a successor.
  await checkpoint.checkHeld({ signal })
  const { name } = checkpoint
  const fault =
    recorded < batch
      ? `lacks batch ${batch} of the checkpoint ${name}. If an older table was restored`
      : `has a batch ${recorded} that the checkpoint ${name} has not written there. If the table was renamed during that batch, rename it back. If an older checkpoint was restored`
  const remedy = `restore both from one backup, or empty all tables that the loop writes and run \`shoal streams remove ${name}\``
  throw new ShoalError('CHECKPOINT_INVALID', { checkpoint: name }, `${path} ${fault}, ${remedy}`)
}
