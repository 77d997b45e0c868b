import { ShoalError } from '../../base/errors.ts'
import type { Txn } from '../delta/log/actions.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import type { ConnectionContext } from '../delta/write/transaction.ts'
import { openBatches } from '../delta/write/write-txn.ts'
import { literal } from '../duckdb/sql-text.ts'
import { CHECKPOINTS, decodeRecord, recordName, startOver } from './checkpoint-record.ts'
import { holderOf, sequencesOf } from './checkpoint-store.ts'
import type { HeldCheckpoint } from './held-checkpoint.ts'
import {
  appIdOf,
  findBatch,
  hasLostBatches,
  lastBatchIn,
  TXN_RETENTION,
  undoAppId,
  type FoundBatch,
} from './table-batches.ts'
import type { WrittenTable } from './written-table.ts'

/** Compares a checkpoint with one version of a table that it writes, and says what to do if they do not fit. */
export class TableCheck {
  readonly #context: ConnectionContext
  readonly #checkpoint: HeldCheckpoint
  readonly #path: string
  readonly #table: Snapshot | undefined
  /** That of the unfinished batch, or else of the next. */
  readonly #txn: Txn

  constructor(
    context: ConnectionContext,
    checkpoint: HeldCheckpoint,
    path: string,
    table: Snapshot | undefined,
  ) {
    const { head } = checkpoint.state
    this.#context = context
    this.#checkpoint = checkpoint
    this.#path = path
    this.#table = table
    this.#txn = { appId: appIdOf(checkpoint.name, head), version: head.batch }
  }

  get #known(): WrittenTable {
    return knownTable(this.#checkpoint, this.#path) ?? { path: this.#path }
  }

  /** Its latest batch must lie between its last finished one and the current one. @throws CHECKPOINT_INVALID */
  async checkOrder(mayHaveBatch: boolean): Promise<void> {
    if (this.#table === undefined) return
    const { appId, version } = this.#txn
    const { name } = this.#checkpoint
    const { batch = 0 } = this.#known
    const recorded = await lastBatchIn(this.#context, this.#known, this.#table, appId)
    if (recorded === undefined) return
    const remedy = `restore both from one backup. Or ${startOver(name)}`
    if (recorded < batch && this.#table.transactions.has(appId))
      throw this.#invalid(
        `lacks batch ${batch} of the checkpoint ${name}. If an older table was restored, ${remedy}`,
      )
    if (recorded < version || (recorded === version && mayHaveBatch)) return
    // The table is also ahead of a holder that has a successor.
    await this.#checkpoint.checkHeld({ signal: this.#context.signal })
    // The replay must fail too, and it would trust a table that the checkpoint lists.
    if (recorded === version && this.#checkpoint.state.head.unfinished !== undefined)
      await this.#checkpoint.write(state =>
        state.next({ tables: state.head.tables.filter(({ path }) => path !== this.#path) }),
      )
    throw this.#invalid(
      `has a batch ${recorded} that the checkpoint ${name} has not written there. If the table was renamed during ` +
        `that batch, rename it back. If an older checkpoint was restored, ${remedy}`,
    )
  }

  /** Warns once if finished batches are gone. */
  async warnOfLoss(): Promise<void> {
    if (!(await hasLostBatches(this.#context, this.#known, this.#table, this.#txn.appId))) return
    this.#context.warn(lossWarning(this.#path, this.#checkpoint.name))
    await updateTable(this.#checkpoint, this.#path, { batch: undefined })
  }

  /**
   * Whether it has the whole unfinished batch.
   * @param options.isImplicit The program has not asked to skip the write, and may have emptied the table to repeat it.
   * @throws CHECKPOINT_INVALID if it has a part, or nothing can tell
   */
  async hasBatch({ isImplicit = false } = {}): Promise<boolean> {
    const found = await findBatch(this.#context, this.#known, this.#table, this.#txn)
    if (found.status === 'absent') return false
    const batch = `batch ${this.#txn.version} of the checkpoint ${this.#checkpoint.name}`
    if (this.#known.partialBatch === this.#txn.version)
      throw this.#invalid(
        `may have only part of ${batch}, which writes it more than once. Combine the writes, and undo those that it has: ` +
          `${this.#howToUndo(found)}. The next run then writes the whole batch`,
      )
    if (isImplicit && found.precedesDeletion === true)
      throw this.#invalid(
        `has taken ${batch}, but rows were deleted from it since. To skip the write, pass ...batch.txn in its options. ` +
          `To repeat it, execute \`DELETE FROM ${literal(this.#path)} WHERE false\` with ${this.#undoOptions()}`,
      )
    if (found.status === 'committed') return true
    throw this.#invalid(
      `may have ${batch}: its txn can expire under ${TXN_RETENTION}, and its log has been cleaned. Look for the ` +
        `batch's rows. Then execute \`DELETE FROM ${literal(this.#path)} WHERE false\` with ${shownOptions(this.#txn)} ` +
        `if they are there, or with ${this.#undoOptions()} if not`,
    )
  }

  #howToUndo({ version, isLastChange }: FoundBatch): string {
    const path = literal(this.#path)
    const byHand = `revert its rows in one DELETE or MERGE, executed with ${this.#undoOptions()}`
    if (version === undefined) return byHand
    const withChanges = `${byHand}; \`table_changes(${path}, ${version}, ${version})\` lists them`
    const name = /^\/tables\/([a-z\d_]+)$/.exec(this.#path)?.[1]
    const drop = name === undefined ? 'remove its directory' : `run \`DROP TABLE "${name}"\``
    const undo = version === 0 ? drop : `run \`RESTORE ${path} VERSION AS OF ${version - 1}\``
    if (!isLastChange)
      return (
        `RESTORE would lose later writes to the table, so ${withChanges} for its first write. ` +
        `If all later writes are the batch's too, ${undo} instead`
      )
    return `${undo} before anything else writes the table. If that is not possible, ${withChanges}`
  }

  /** The table's version grows, so a batch can be undone more than once. */
  #undoOptions(): string {
    return shownOptions({ appId: undoAppId(this.#txn), version: this.#table?.version ?? 0 })
  }

  #invalid(fault: string): ShoalError {
    return new ShoalError(
      'CHECKPOINT_INVALID',
      { checkpoint: this.#checkpoint.name },
      `${this.#path} ${fault}`,
    )
  }
}

export function knownTable({ state }: HeldCheckpoint, path: string): WrittenTable | undefined {
  return state.head.tables.find(table => table.path === path)
}

/** Changes what a checkpoint stores about a table, or adds the table. */
export function updateTable(
  checkpoint: HeldCheckpoint,
  path: string,
  change: Partial<WrittenTable>,
): Promise<void> {
  return checkpoint.write(state => {
    const tables = new Map(state.head.tables.map(table => [table.path, table]))
    tables.set(path, { ...tables.get(path), ...change, path })
    return state.next({ tables: [...tables.values()] })
  })
}

/** Tells whoever has just dropped, emptied or restored a table which running loops have lost batches by that. */
export async function warnOfRunningLoops(context: ConnectionContext, path: string): Promise<void> {
  const { files, signal } = context
  const check = async (name: string): Promise<void> => {
    const latest = (await sequencesOf(files, name, { signal })).at(-1) ?? 0
    const content = await files.store.read(`${CHECKPOINTS}/${name}/${recordName(latest)}`, { signal })
    if (content === undefined) return
    const { head } = await decodeRecord(name, content)
    const appId = appIdOf(name, head)
    const known = head.tables.find(table => table.path === path)
    // A batch of this program gives the warning itself.
    if (known === undefined || openBatches.has(appId)) return
    if ((await holderOf(files, name, head, { signal })) === undefined) return
    const table = await loadSnapshot(files, path, { signal })
    if (await hasLostBatches(context, known, table, appId)) context.warn(lossWarning(path, name))
  }
  // The statement has taken effect, so nothing here may fail it.
  const checkpoints = await files.store.list(CHECKPOINTS, { signal }).catch(() => [])
  for (const { name } of checkpoints) await check(name).catch(() => undefined)
}

function lossWarning(path: string, checkpoint: string): string {
  return (
    `${path} was dropped, renamed, emptied, replaced or restored, so it lacks earlier batches of the checkpoint ` +
    `${checkpoint}, whose loop writes only new ones. To process them again, stop the loop and ${startOver(checkpoint)}`
  )
}

function shownOptions({ appId, version }: Txn): string {
  return `{ txnAppId: '${appId}', txnVersion: ${version} }`
}
