import { randomUUID } from 'node:crypto'
import { invalid } from '../../lineage/arguments.ts'
import { reachedClasses } from '../../lineage/assemble-plan.ts'
import { origin } from '../../lineage/builders.ts'
import { freeze, redirectToCheckpoint } from '../../lineage/freeze.ts'
import { givenPartitioner, type Lineage } from '../../lineage/lineage.ts'
import { objectSink } from '../../lineage/saved-lineage.ts'
import { releaseSnapshot } from '../../lineage/snapshots.ts'
import {
  cacheLevelOf,
  withDisk,
  StorageLevel,
  type CacheLevel,
  type StorageLevelName,
} from '../../plan/storage-level.ts'
import type { Dataset } from '../dataset.ts'
import { cacheAll } from './cache-all.ts'
import { frozen, type ActionOptions } from '../run.ts'
import { save } from '../saving/saving.ts'
import { checkpointSource } from '../stored-parts.ts'

/** Caching and checkpoints. They change the marks of a lineage, never its elements. */

/** `RDD "people" reduceByKey at job.ts:12`. */
export function describe({ label, at, marks }: Lineage): string {
  const name = marks.name === undefined ? '' : `"${marks.name}" `
  return `RDD ${name}${label}${at === undefined ? '' : ` at ${at}`}`
}

export function persist({ lineage }: Dataset, level: StorageLevel | StorageLevelName): void {
  const wanted = StorageLevel.of(level)
  const { marks } = lineage
  const { level: known = wanted } = marks
  if (known !== wanted) {
    throw invalid(
      `persist(): ${describe(lineage)} is persisted as ${known.name}; unpersist() it before it can be ${wanted.name}`,
    )
  }
  if (wanted !== StorageLevel.NONE) marks.level = wanted
}

export function unpersist({ lineage: { marks }, environment }: Dataset): void {
  delete marks.level
  releaseSnapshot(marks)
  if (marks.cachedAs.size > 0) environment.runner.forget([...marks.cachedAs])
  marks.cachedAs.clear()
}

export async function checkpoint(
  dataset: Dataset,
  path: string | undefined,
  options: ActionOptions = {},
): Promise<void> {
  const directory = path ?? `/.checkpoints/${randomUUID()}`
  const plan = await frozen(dataset, { kind: 'count' }, options)
  const partitioner = givenPartitioner(plan)
  await save(dataset, directory, { ...objectSink(), name: 'checkpoint' }, options, plan.labels)
  if (path === undefined) dataset.environment.checkpoints.add(directory)
  const lineage: Lineage = {
    ...(await checkpointSource(dataset.environment.files, directory, options)),
    ...(partitioner !== undefined && { partitioner }),
  }
  lineage.marks.classes = reachedClasses(plan)
  const { marks } = dataset.lineage
  if (marks.snapshot !== undefined)
    await redirectToCheckpoint(marks.snapshot.node, lineage, dataset.environment)
  releaseSnapshot(marks)
  marks.checkpoint = { path: directory, lineage }
}

export async function localCheckpoint(dataset: Dataset, options: ActionOptions = {}): Promise<void> {
  const { marks } = dataset.lineage
  if (marks.checkpoint !== undefined) return
  const wanted = marks.level ?? StorageLevel.MEMORY_AND_DISK
  const level: CacheLevel = { ...cacheLevelOf(wanted), disk: true, pinned: true }
  const labels = dataset.environment.runner.labels(options)
  // A node is added to this plan, so it must have its whole lineage.
  const plan = await freeze(dataset.lineage, { kind: 'count' }, dataset.environment, { ...options, labels })
  const { signal, name = 'localCheckpoint' } = options
  const cached = await cacheAll({ ...plan, labels }, level, dataset.environment.runner, { name, signal })
  const lineage: Lineage = { op: 'kept', ...origin('localCheckpoint'), ...cached }
  lineage.marks.classes = reachedClasses(plan)
  if (marks.snapshot !== undefined)
    await redirectToCheckpoint(marks.snapshot.node, lineage, dataset.environment)
  unpersist(dataset)
  marks.cachedAs.add(cached.fingerprint)
  marks.level = withDisk(wanted)
  lineage.marks.cachedAs.add(cached.fingerprint)
  marks.checkpoint = { lineage }
}
