import type { AbortOptions } from '../../base/deadline.ts'
import { RowsLook, type RowsSeen } from '../engine/formats/rows-seen.ts'
import { steps } from '../lineage/builders.ts'
import { freeze } from '../lineage/freeze.ts'
import { builtin } from '../lineage/lineage.ts'
import { partials } from '../lineage/requester.ts'
import type { Sink } from '../lineage/saved-lineage.ts'
import type { JobLabels } from '../plan/job-runner.ts'
import type { Dataset } from './dataset.ts'

/** Rows of each partition that tell the columns of a save: PySpark looks at a hundred in all. */
const ROWS_LOOKED_AT = 1_000

interface LookOptions extends AbortOptions {
  /** Of the action that saves. */
  labels?: JobLabels
}

/**
 * Gives all part files the same columns. A small job looks at the first rows of each partition; where all of them leave a column
 * of Parquet empty, a second one looks for its first value.
 */
export async function withColumns(dataset: Dataset, sink: Sink, options: LookOptions): Promise<Sink> {
  const { look: needed } = sink
  if (needed === undefined) return sink
  return needed.complete(await rowsSeen(dataset, sink.name, needed.isTyped, options))
}

/** @param isTyped Each column needs a value from which its type is told. */
export async function rowsSeen(
  dataset: Dataset,
  name: string,
  isTyped: boolean,
  options: LookOptions,
): Promise<RowsSeen> {
  const look = new RowsLook()
  await lookAtRows(dataset, name, [], look, options)
  const open = isTyped ? withoutValue(look.seen()) : []
  if (open.length > 0) await lookAtRows(dataset, name, open, look, options)
  return look.seen()
}

async function lookAtRows(
  { lineage, environment }: Dataset,
  name: string,
  open: readonly string[],
  look: RowsLook,
  { signal, labels }: LookOptions,
): Promise<void> {
  const fn = builtin('lookAtRows', [], [ROWS_LOOKED_AT, open])
  const looking = steps(lineage, name, [{ op: 'stream', fn }])
  const labelled = labels === undefined ? {} : { labels }
  const plan = await freeze(looking, { kind: 'collect' }, environment, { signal, ...labelled })
  const options = { name: `${name}: columns`, isHelper: true, ordered: true, signal, ...labelled }
  for await (const { rows } of partials(environment.runner, plan, options))
    for (const row of rows) look.merge(row as RowsSeen)
}

function withoutValue({ columns }: RowsSeen): string[] {
  return columns.flatMap(([name, kind]) => (kind === null ? [name] : []))
}
