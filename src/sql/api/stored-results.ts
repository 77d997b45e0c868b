import { collectGarbage } from '../../base/process/garbage.ts'
import { origin } from '../../rdd/lineage/builders.ts'
import { builtin, type Lineage } from '../../rdd/lineage/lineage.ts'
import { objectSink } from '../../rdd/lineage/saved-lineage.ts'
import type { TableVersion } from '../../rdd/plan/fragment.ts'
import type { PlanNode } from '../../rdd/plan/plan.ts'
import type { ActionContext } from './query-engine.ts'
import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import type { Summaries } from '../../rdd/dataset/caching/cache-all.ts'
import type { Dataset } from '../../rdd/dataset/dataset.ts'
import { pinnedCopy } from '../../rdd/dataset/caching/pinned-copy.ts'
import { writeParts } from '../../rdd/dataset/saving/saving.ts'
import { STORED_RESULT } from '../../rdd/dataset/stored-parts.ts'
import type { ConnectionState } from '../sources/connection-state.ts'

/**
 * Stores nondeterministic results as replicated files of the session. Any lazy query or RDD that the program still
 * references may read one, so only the garbage collector knows when its files can be removed.
 */

const COLLECT_AFTER_MS = 1_000
/** The pause after a forced collection, as a multiple of its duration. */
const COLLECT_PAUSE_FACTOR = 50

/** A file or directory of the session, or a pinned copy. */
type Held = { path: string } | { fingerprint: string }

const unreachable = new FinalizationRegistry<{ storedIn: WeakRef<DatasetEnvironment>; held: Held }>(
  ({ storedIn, held }) => {
    storedCount--
    const environment = storedIn.deref()
    if ('path' in held) environment?.files.discard(held.path)
    else environment?.runner.forget([held.fingerprint])
    environment?.connection.tablesOfResults.delete('path' in held ? held.path : held.fingerprint)
  },
)
let storedCount = 0
let noCollectionBeforeMs = 0
let nextCollection: NodeJS.Timeout | undefined

/** Materializes a lineage. @returns a lineage that reads the same partitions from files */
export async function storeResult(
  environment: DatasetEnvironment,
  lineage: Lineage,
  { options }: ActionContext,
): Promise<Lineage> {
  const { files, connection, runner } = environment
  const { signal, taskTimeoutMs, labels = runner.labels() } = options
  const path = files.newResultPath()
  const sink = { ...objectSink(), name: 'sql: store the result' }
  const saving = { signal, ...(taskTimeoutMs !== undefined && { taskTimeoutMs }) }
  const stored: Lineage = {
    op: 'files',
    ...origin(STORED_RESULT),
    paths: [path],
    layout: { by: 'file' },
    read: builtin('readObjects'),
  }
  let tables: TableVersion[]
  try {
    tables = tablesReadBy(
      connection,
      await writeParts({ lineage, environment }, path, sink, saving, { labels }),
    )
    stored.marks.files = await files.resolveFiles([path], { signal })
  } catch (error) {
    files.discard(path)
    throw error
  }
  connection.tablesOfResults.set(path, tables)
  // Lineages, frozen nodes and the plans of running jobs all hold the marks.
  discardWith(environment, stored.marks, path)
  return stored
}

/** Removes a file or directory of the session once its owner is unreachable. */
export function discardWith(environment: DatasetEnvironment, owner: object, path: string): void {
  releaseWith(environment, owner, { path })
}

/** The checksums of a pinned copy's partitions, which are set when it is made. */
export interface Pinning {
  checksums?: readonly (number | null)[] | undefined
}

/** Computes a dataset into a pinned copy, which stays until the returned lineage is unreachable. */
export async function pinResult<Summary>(
  pinning: Pinning,
  dataset: Dataset,
  options: ActionContext['options'],
  summaries?: Summaries<Summary>,
): Promise<Lineage> {
  const { copy, plan } = await pinnedCopy(dataset, 'sql', options, summaries)
  pinning.checksums = copy.checksums
  const { connection } = dataset.environment
  connection.tablesOfResults.set(copy.fingerprint, tablesReadBy(connection, plan.nodes))
  releaseWith(dataset.environment, copy.marks, { fingerprint: copy.fingerprint })
  return copy
}

function releaseWith(environment: DatasetEnvironment, owner: object, held: Held): void {
  // A loop that stores many results fills the peers' disks, but allocates too little here to trigger a collection.
  freeUnreachableResults()
  storedCount++
  unreachable.register(owner, { storedIn: new WeakRef(environment), held })
}

/** The distinct Delta table versions that a plan reads, directly or through stored results. */
export function tablesReadBy(
  { tablesOfResults }: ConnectionState,
  nodes: readonly PlanNode[],
): TableVersion[] {
  const tables = nodes.flatMap(node => {
    if (node.op === 'files') return node.table ?? tablesOfResults.get(node.path) ?? []
    if (node.op === 'kept') return tablesOfResults.get(node.fingerprint) ?? []
    if (node.op !== 'fragment') return []
    return node.fragment.inputs.flatMap(({ source }) =>
      source.kind === 'files' ? (source.scan.table ?? []) : [],
    )
  })
  return [...new Map(tables.map(table => [JSON.stringify(table), table])).values()]
}

/** Schedules a garbage collection, which removes unreachable stored results. */
export function freeUnreachableResults(): void {
  if (storedCount === 0) return
  const delayMs = Math.max(COLLECT_AFTER_MS, noCollectionBeforeMs - performance.now())
  nextCollection ??= setTimeout(collect, delayMs).unref()
}

function collect(): void {
  nextCollection = undefined
  // Processor time, because a busy machine would multiply the pause before the next collection.
  const before = process.threadCpuUsage()
  collectGarbage('all')
  const { user, system } = process.threadCpuUsage(before)
  noCollectionBeforeMs = performance.now() + (COLLECT_PAUSE_FACTOR * (user + system)) / 1_000
}
