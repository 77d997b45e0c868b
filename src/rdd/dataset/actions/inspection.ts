import type { AbortOptions } from '../../../base/time/deadline.ts'
import * as plans from '../../plan/explain.ts'
import type { CacheReport } from '../../plan/ports/job-runner.ts'
import type { Plan } from '../../plan/plan.ts'
import type { Dataset } from '../dataset.ts'
import { sketch, type ActionOptions } from '../run.ts'
import { inferredDelimiters } from './inferred-delimiters.ts'

/** Inspects a dataset without running a job. Its files are resolved. */

/** How the pairs of an RDD are assigned to partitions. */
export interface Partitioner {
  /** By the hash of the key, by sorted key ranges, or by a partition function. */
  kind: 'hash' | 'range' | 'custom'
  /** The number of partitions. */
  numPartitions: number
}

export async function getNumPartitions(dataset: Dataset, options?: AbortOptions): Promise<number> {
  return (await sketch(dataset, options)).nodes.at(-1)!.partitions
}

export async function partitioner(
  dataset: Dataset,
  options?: AbortOptions,
): Promise<Partitioner | undefined> {
  const { partitioner } = (await sketch(dataset, options)).nodes.at(-1)!
  return partitioner && { kind: partitioner.kind, numPartitions: partitioner.partitions }
}

export async function explain(
  dataset: Dataset,
  options: Pick<ActionOptions, 'signal' | 'optimize'> = {},
): Promise<string> {
  const plan = await sketch(dataset, options)
  const annotations = await inferredDelimiters(plan, dataset.environment.files, options)
  const optimizer = await dataset.environment.runner.optimizer(options)
  return plans.explain(
    optimizer?.preview(plan) ?? plan,
    await cacheReportsOf(dataset, plan, options),
    annotations,
  )
}

export async function toDebugString(dataset: Dataset, options?: AbortOptions): Promise<string> {
  const plan = await sketch(dataset, options)
  return plans.toDebugString(plan, await cacheReportsOf(dataset, plan, options))
}

async function cacheReportsOf(
  { environment }: Dataset,
  { nodes }: Plan,
  options: AbortOptions = {},
): Promise<Map<string, CacheReport>> {
  const cached = nodes.flatMap(({ cached, fingerprint }) => (cached ? [fingerprint] : []))
  const reports = await environment.runner.cacheReports(cached, options)
  return new Map(reports.map(report => [report.fingerprint, report]))
}
