import { inspect } from 'node:util'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { noTable } from '../../delta/write/table-write.ts'
import type { ConnectionContext } from '../../delta/write/transaction.ts'
import { readablePath } from '../../sources/catalog/catalog.ts'
import { changesSource, checkChangeNames, checkedKeys, keyColumns } from '../../sources/changes-source.ts'
import type { ChangeFeed } from '../../sources/table-source.ts'
import { Pins, type Binding } from '../../query/pins.ts'
import { batchLoop, limitsOf, type BatchLimits } from '../batch-loop.ts'
import type { Batch } from '../batch.ts'
import type { CheckpointHead, Step } from '../checkpoint-record.ts'
import { sequencesOf } from '../checkpoint-store.ts'
import { outageRetry } from '../outages.ts'
import type { OpenedBatch, Progress, StreamSource } from '../source.ts'
import { FollowedTable } from './followed-table.ts'
import type { TableChangesOptions } from './options.ts'
import { UnitGroup } from './units.ts'

/** What the loop needs of a DataFrame. */
interface Countable {
  count(options: AbortOptions): Promise<number>
}

type FrameOf<Rows> = (sql: string, binding: Binding) => Rows

/** Implements `mesh.tableChanges`. */
export async function* tableChanges<Rows extends Countable>(
  context: Omit<ConnectionContext, 'signal'> & { frameOf: FrameOf<Rows> },
  name: string,
  options: TableChangesOptions,
): AsyncGenerator<{ rows: Rows } & Batch, void, undefined> {
  const { files, frameOf } = context
  const { checkpoint, follow, startingVersion, signal } = options
  const path = await readablePath(files, name, { signal })
  const table = new FollowedTable(files, path, options, outageRetry(options, context.warn))
  const source = new TableChanges(table, frameOf, options)
  const mayWait = follow && (typeof startingVersion !== 'number' || startingVersion === 0)
  // A mistyped name must not leave a checkpoint that belongs to it.
  const needsTable = !mayWait && (await sequencesOf(files, checkpoint, { signal })).length === 0
  if (needsTable && (await table.load()) === undefined) throw noTable(table.path)
  // Watching begins before the first scan, so that no commit is missed.
  if (follow) await table.changed()
  yield* batchLoop(context, source, options)
}

/** Divides the changes of a table into batches. */
class TableChanges<Rows extends Countable> implements StreamSource<{ rows: Rows }> {
  readonly origin: CheckpointHead['source']
  readonly #table: FollowedTable
  readonly #frameOf: FrameOf<Rows>
  readonly #feed: ChangeFeed
  readonly #limits: BatchLimits
  readonly #startingVersion: TableChangesOptions['startingVersion']
  /** The units of the step that was planned last. */
  #planned = new UnitGroup()

  /** @throws PLAN_INVALID */
  constructor(table: FollowedTable, frameOf: FrameOf<Rows>, options: TableChangesOptions) {
    const { keys, startingVersion } = options
    checkStartingVersion(startingVersion)
    this.origin = { kind: 'table', name: table.path }
    this.#table = table
    this.#frameOf = frameOf
    this.#feed = { path: table.path, keys: keys === undefined ? undefined : checkedKeys(keys, invalid) }
    this.#limits = limitsOf(options)
    this.#startingVersion = startingVersion
  }

  async scan(progress: Progress, options: AbortOptions): Promise<AsyncIterable<Step>> {
    const latest = await this.#table.load()
    await this.#table.check(progress.head.unfinished?.position ?? progress.head.position)
    return this.#steps(progress, latest, options)
  }

  async open(
    step: Step,
    { head }: Progress,
    { isReplay }: { isReplay: boolean },
  ): Promise<OpenedBatch<{ rows: Rows }>> {
    const group = isReplay ? await this.#replayed(step, head) : this.#planned
    return {
      content: { rows: this.#rowsOf(group, this.#feed) },
      inputs: [[this.origin.name]],
      [Symbol.dispose]() {},
    }
  }

  changed(): Promise<void> {
    return this.#table.changed()
  }

  async *#steps(
    progress: Progress,
    latest: Snapshot | undefined,
    options: AbortOptions,
  ): AsyncGenerator<Step> {
    if (latest !== undefined) checkChangeNames(latest)
    if (progress.head.position === undefined) yield* this.#begin(latest)
    if (latest === undefined) return
    const start = progress.head.position ?? { version: latest.version, doneFiles: 0 }
    let group = new UnitGroup()
    for await (const unit of this.#table.unitsFrom(start, latest.version)) {
      if (group.endsBefore(unit, this.#limits)) {
        yield await this.#plan(group, progress, latest, options)
        group = new UnitGroup()
      }
      this.#table.checkReadable(unit)
      group.add(unit)
    }
    if (group.units.length > 0) yield await this.#plan(group, progress, latest, options)
  }

  /** A new checkpoint records its `startingVersion` in a step of its own, so that no later run depends on the option. */
  async *#begin(latest: Snapshot | undefined): AsyncGenerator<Step> {
    // A mistyped key fails now, although the first batch may come much later.
    if (latest !== undefined) keyColumns(latest, this.#feed.keys)
    if (this.#startingVersion === undefined) return
    const position = await this.#table.positionBefore(this.#startingVersion, latest)
    yield { isBatch: false, position, size: 0, remaining: (latest?.version ?? 0) - position.version }
  }

  async #plan(
    group: UnitGroup,
    { head }: Progress,
    latest: Snapshot,
    { signal }: AbortOptions,
  ): Promise<Step> {
    const last = group.units.at(-1)!
    const position = await this.#table.positionAt(last.table.version, last.doneFiles)
    // The table may have been replaced while the loop's body ran.
    await this.#table.check(head.position)
    // Keys would cost a shuffle, and do not change the number of rows.
    const withoutKeys = { ...this.#feed, keys: undefined }
    const count = (): Promise<number> => this.#rowsOf(group, withoutKeys).count({ signal })
    const isBatch = group.hasRows() ?? (await this.#table.retry(count)) > 0
    this.#planned = group
    return { isBatch, position, size: group.units.length, remaining: latest.version - position.version }
  }

  /** The units of the batch that an earlier run left unfinished. */
  async #replayed({ position, size }: Step, head: Progress['head']): Promise<UnitGroup> {
    const { version } = position!
    const group = new UnitGroup()
    for await (const unit of this.#table.unitsFrom(head.position ?? { version, doneFiles: 0 }, version)) {
      this.#table.checkReadable(unit)
      group.add(unit)
      if (group.units.length === size) break
    }
    return group
  }

  #rowsOf({ units }: UnitGroup, feed: ChangeFeed): Rows {
    const changes = { feed, table: units.at(-1)!.table, commits: units, overtaken: this.#table.overtaken }
    const pins = new Pins()
    pins.tables.set('changes', (lookup, viewOf) => changesSource(changes, lookup, viewOf))
    return this.#frameOf('FROM changes', { pins })
  }
}

function checkStartingVersion(start: TableChangesOptions['startingVersion']): void {
  if (start === undefined || start === 'latest' || (Number.isSafeInteger(start) && start >= 0)) return
  throw invalid(`startingVersion is 'latest' or a whole number from 0 on, not ${inspect(start)}`)
}
