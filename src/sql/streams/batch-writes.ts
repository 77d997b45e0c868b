import { hasCode } from '../../base/errors.ts'
import type { BatchJobs } from '../../rdd/dataset/job-subjects.ts'
import { invalid } from '../../rdd/lineage/arguments.ts'
import type { Txn } from '../delta/log/actions.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import type { ConnectionContext } from '../delta/write/transaction.ts'
import {
  openBatches,
  type LentTxn,
  type OpenBatch,
  type WriteEffect,
  type WriteState,
  type WriteTxn,
} from '../delta/write/write-txn.ts'
import type { Batch } from './batch.ts'
import type { HeldCheckpoint } from './held-checkpoint.ts'
import type { Retry } from './outages.ts'
import { appIdOf, findBatch, mayExpire } from './table-batches.ts'
import { knownTable, TableCheck, updateTable } from './table-checks.ts'
import type { WrittenTable } from './written-table.ts'

/**
 * A table skips a `txn` that it has, which is right only if it has it from the same batch. So a table enters
 * `head.tables` only while it lacks the current batch, and a replay trusts no other. Forgetting one is therefore safe.
 */

/** Beyond this number, a checkpoint forgets the tables that were written longest ago. */
const TABLES_MAX = 100

/** For each loop, the tables that it has warned of because they were written without a `txn`. */
const warnedTables = new WeakMap<HeldCheckpoint, Set<string>>()

/** Compares a checkpoint with the tables that its batches have written. @throws CHECKPOINT_INVALID */
export async function checkTables(context: ConnectionContext, checkpoint: HeldCheckpoint): Promise<void> {
  const { tables, unfinished, batch } = checkpoint.state.head
  for (const { path, partialBatch } of tables) {
    const table = await loadSnapshot(context.files, path, { signal: context.signal })
    const check = new TableCheck(context, checkpoint, path, table)
    await check.checkOrder(unfinished !== undefined)
    await check.warnOfLoss()
    // This throws until the part is undone, even if the replay would not write the table.
    if (partialBatch === batch) await check.hasBatch()
  }
}

/** The paths of the tables that have committed the unfinished batch or a part of it, or may have. */
export async function tablesWithBatch(
  context: ConnectionContext,
  checkpoint: HeldCheckpoint,
): Promise<string[]> {
  const { head } = checkpoint.state
  if (head.unfinished === undefined) return []
  const txn = { appId: appIdOf(checkpoint.name, head), version: head.batch }
  const paths = head.external?.batch === head.batch ? [...head.external.targets] : []
  for (const known of head.tables) {
    const table = await loadSnapshot(context.files, known.path, { signal: context.signal })
    const { status } = await findBatch(context, known, table, txn)
    if (status !== 'absent') paths.push(known.path)
  }
  return paths
}

/** The call that is writing a table, or has succeeded. */
interface Writer {
  txn: WriteTxn
  /** Its latest check of the table. */
  checked: Promise<boolean>
  /** It has found that a part of the batch was undone, and writes in its place. */
  replacesPart: boolean
}

interface BatchSettings {
  isReplay: boolean
  jobs: BatchJobs
  retry: Retry
  advice: string | undefined
  /** False if a write without the batch's `txn` does no harm. */
  needsTxn: boolean
  inputs: OpenBatch['inputs']
}

/** The writes that carry the `txn` of one batch. Each table takes one, which writes without it may follow. */
export class BatchWrites implements OpenBatch, Disposable {
  readonly txn: Batch['txn']
  readonly inputs: OpenBatch['inputs']
  /** Undefined until a write has committed. */
  writtenRows: number | undefined
  readonly #jobs: BatchJobs
  readonly #context: ConnectionContext
  readonly #checkpoint: HeldCheckpoint
  readonly #isReplay: boolean
  readonly #retry: Retry
  readonly #advice: string | undefined
  readonly #needsTxn: boolean
  readonly #writers = new Map<string, Writer>()
  /** The tables that have passed the check. From then on, a write that failed may have committed. */
  readonly #admitted = new Set<string>()
  /** The tables that have refused a second write. */
  readonly #refused = new Set<string>()
  /** The tables that were written without the `txn`, and what that did to their rows. */
  readonly #withoutTxn = new Map<string, ReadonlySet<WriteEffect>>()
  /** The writes that have the `txn` only because they read the batch. */
  readonly #implicit = new WeakSet<WriteTxn>()
  /** The calls that have succeeded. */
  readonly #succeeded = new WeakSet<WriteTxn>()
  #runningCount = 0

  constructor(
    context: ConnectionContext,
    checkpoint: HeldCheckpoint,
    { isReplay, jobs, retry, advice, needsTxn, inputs }: BatchSettings,
  ) {
    const { head } = checkpoint.state
    this.txn = { txnAppId: appIdOf(checkpoint.name, head), txnVersion: head.batch }
    this.#context = context
    this.#checkpoint = checkpoint
    this.#isReplay = isReplay
    this.#jobs = jobs
    this.#retry = retry
    this.#advice = advice
    this.#needsTxn = needsTxn
    this.inputs = inputs
    openBatches.set(this.txn.txnAppId, this)
  }

  async run<T>(given: Txn, call: (txn: WriteTxn) => Promise<T>): Promise<T> {
    if (given.version !== this.txn.txnVersion)
      throw invalid(`batch ${this.txn.txnVersion} cannot write txnVersion ${given.version}: pass its own txn`)
    this.#runningCount++
    try {
      return await this.#retry(() => this.#jobs.run(() => this.#attempt(given, call)))
    } catch (error) {
      const mayBeOfValue = hasCode(error, 'SQL_FAILED') || hasCode(error, 'TASK_FAILED')
      if (mayBeOfValue && this.#advice !== undefined) appendLine(error, this.#advice)
      throw error
    } finally {
      this.#runningCount--
    }
  }

  async #attempt<T>(given: Txn, call: (txn: WriteTxn) => Promise<T>): Promise<T> {
    const txn = this.#writeTxn(given)
    try {
      const result = await call(txn)
      this.#succeeded.add(txn)
      return result
    } catch (error) {
      this.#forgetWrites(txn)
      throw error
    }
  }

  #writeTxn(given: Txn): WriteTxn {
    const txn: WriteTxn = {
      ...given,
      admit: (path, table, signal) => this.#admit(txn, path, table, signal),
      announce: path => (this.#isTaken(txn, path) ? this.#refuse(path) : Promise.resolve()),
      admitExternal: (target, markPartial) => this.#admitExternal(txn, target, markPartial),
      beforeExternalCommit: target => this.#recordExternal(target),
      countRows: rowCount => void (this.writtenRows = (this.writtenRows ?? 0) + rowCount),
    }
    return txn
  }

  /** After a failure. A script is retried as a whole, including its statements that have succeeded. */
  #forgetWrites(txn: WriteTxn): void {
    for (const [path, writer] of this.#writers) if (writer.txn === txn) this.#writers.delete(path)
  }

  expectsTxn(connection: WriteState): boolean {
    return this.#needsTxn && connection === this.#context.connection
  }

  lendTxn(path: string, isAppend: boolean): LentTxn | undefined {
    const { txnAppId: appId, txnVersion: version } = this.txn
    const effects = this.#withoutTxn.get(path)
    // A body that first deletes rows or resets a total does so in a replay too, and must then add the batch again.
    if (effects?.has('removes') || (effects?.has('updates') && !isAppend)) return undefined
    if (openBatches.get(appId) !== this) return undefined
    // An inner loop of `newRows` writes its table many times, and repeats no row.
    if (this.#context.connection.fences.has(path)) return undefined
    const txn = this.#writeTxn({ appId, version })
    this.#implicit.add(txn)
    this.#runningCount++
    const end = (hasFailed: boolean): void => {
      this.#runningCount--
      if (hasFailed) this.#forgetWrites(txn)
      else this.#succeeded.add(txn)
    }
    return { txn, end, admitAsFurther: () => this.#admitFurther(path) }
  }

  /** Lets a write follow the one that has the `txn`. Until the batch is done, a replay then stops instead of repeating it. */
  async #admitFurther(path: string): Promise<boolean> {
    const first = this.#writers.get(path)
    if (first === undefined || !this.#succeeded.has(first.txn) || this.#refused.has(path)) return false
    // A replay may write in another order, so the write that it has skipped need not be the one that the table has.
    if (await first.checked) return false
    await this.#markPartial(path)
    return true
  }

  async #markPartial(path: string): Promise<void> {
    const known = knownTable(this.#checkpoint, path)
    if (known !== undefined && known.partialBatch !== this.txn.txnVersion)
      await updateTable(this.#checkpoint, path, { partialBatch: this.txn.txnVersion })
  }

  noteMissingTxn(path: string, effect: WriteEffect): void {
    this.#withoutTxn.set(path, new Set(this.#withoutTxn.get(path)).add(effect))
    const warned = warnedTables.get(this.#checkpoint) ?? new Set<string>()
    if (warned.has(path) || warned.size === TABLES_MAX) return
    warnedTables.set(this.#checkpoint, warned.add(path))
    this.#context.warn(
      `${path} was written without a txn during a batch of the checkpoint ${this.#checkpoint.name}. If the loop's body ` +
        `did that, an interruption repeats the write: write the table once in a batch, with ...batch.txn in the options`,
    )
  }

  /** @returns `head.tables` once the batch is done @throws PLAN_INVALID if a write was refused, or is still running */
  finish(): WrittenTable[] {
    const [refused] = this.#refused
    if (refused !== undefined) throw secondWrite(refused)
    if (this.#runningCount > 0) throw invalid('the loop went on while a write was running: await each write')
    const { txnVersion } = this.txn
    const tables = this.#checkpoint.state.head.tables.map(table =>
      this.#writers.has(table.path) ? { ...table, batch: txnVersion, partialBatch: undefined } : table,
    )
    // Only now is it known which tables a replay needs.
    const keptCount = Math.max(TABLES_MAX, this.#admitted.size)
    if (tables.length <= keptCount) return tables
    const rank = ({ path, batch = -1 }: WrittenTable): number =>
      this.#admitted.has(path) ? txnVersion : batch
    return tables.toSorted((a, b) => rank(b) - rank(a)).slice(0, keptCount)
  }

  [Symbol.dispose](): void {
    // A successor in this process may have taken the checkpoint over.
    if (openBatches.get(this.txn.txnAppId) === this) openBatches.delete(this.txn.txnAppId)
  }

  #isTaken(txn: WriteTxn, path: string): boolean {
    return this.#refused.has(path) || (this.#writers.get(path)?.txn ?? txn) !== txn
  }

  /** The first write has committed or still may, and the replay must not take that for the whole batch. */
  async #refuse(path: string): Promise<never> {
    this.#refused.add(path)
    await this.#writers.get(path)?.checked
    await this.#markPartial(path)
    throw secondWrite(path)
  }

  #admit(txn: WriteTxn, path: string, table?: Snapshot, signal?: AbortSignal): Promise<boolean> {
    if (this.#isTaken(txn, path)) return this.#refuse(path)
    const replacesPart =
      this.#writers.get(path)?.replacesPart ??
      knownTable(this.#checkpoint, path)?.partialBatch === txn.version
    const check = new TableCheck({ ...this.#context, signal }, this.#checkpoint, path, table)
    const checked = this.#check(check, path, table, { replacesPart, isImplicit: this.#implicit.has(txn) })
    this.#writers.set(path, { txn, checked, replacesPart })
    return checked
  }

  async #admitExternal(txn: WriteTxn, target: string, markPartial: () => Promise<void>): Promise<void> {
    if (this.#isTaken(txn, target)) {
      this.#refused.add(target)
      await markPartial()
      throw secondWrite(target)
    }
    this.#writers.set(target, { txn, checked: Promise.resolve(false), replacesPart: false })
  }

  #recordExternal(target: string): Promise<void> {
    return this.#checkpoint.write(state => {
      const { external, batch } = state.head
      const targets = new Set(external?.batch === batch ? external.targets : []).add(target)
      return state.next({ external: { batch, targets: [...targets] } })
    })
  }

  /** @returns whether the table has the batch */
  async #check(
    check: TableCheck,
    path: string,
    table: Snapshot | undefined,
    { replacesPart, isImplicit }: { replacesPart: boolean; isImplicit: boolean },
  ): Promise<boolean> {
    const isAdmitted = this.#admitted.has(path)
    const mayHaveBatch = knownTable(this.#checkpoint, path) !== undefined && (this.#isReplay || isAdmitted)
    await check.checkOrder(mayHaveBatch)
    if (!isAdmitted) await check.warnOfLoss()
    const hasBatch = mayHaveBatch && (await check.hasBatch({ isImplicit }))
    if (hasBatch && replacesPart) {
      // The first write of the failed run was still running, and has committed only now.
      this.#refused.add(path)
      await updateTable(this.#checkpoint, path, { partialBatch: this.txn.txnVersion })
      throw secondWrite(path)
    }
    if (!hasBatch) await this.#recordStart(path, table)
    this.#admitted.add(path)
    return hasBatch
  }

  /** Stores what a replay needs to know of the write that follows. Most batches have nothing to add. */
  async #recordStart(path: string, table: Snapshot | undefined): Promise<void> {
    const known = knownTable(this.#checkpoint, path)
    const begun = mayExpire(known ?? { path }, table)
      ? { batch: this.txn.txnVersion, tableId: table?.metadata.id, version: table?.version }
      : undefined
    if (known === undefined || known.partialBatch !== undefined || known.begun?.batch !== begun?.batch)
      await updateTable(this.#checkpoint, path, { partialBatch: undefined, begun })
  }
}

/** Changes the error in place, so that it keeps its cause and the stack frames of the user's code. */
function appendLine(error: Error, line: string): void {
  const { message, stack } = error
  error.message = `${message}\n${line}`
  if (stack !== undefined) error.stack = stack.replace(message, () => error.message)
}

function secondWrite(path: string): Error {
  return invalid(
    `this batch writes ${path} twice, but a table takes only its first write: combine them. ` +
      `If the first has committed, the next run says how to undo it`,
  )
}
