import type { AbortOptions } from '../../../base/time/deadline.ts'
import { invalid } from '../../lineage/arguments.ts'
import { ancestry, parentsOf, type Lineage } from '../../lineage/lineage.ts'
import type { JobLabels } from '../../plan/ports/job-runner.ts'
import type { Plan } from '../../plan/plan.ts'
import type { BadRecords } from '../../shared/drop-ledger.ts'
import { EXAMPLES_MAX } from '../../shared/drop-report.ts'
import type { Dataset } from '../dataset.ts'
import type { DatasetEnvironment } from '../environment.ts'
import { sketch, type ActionOptions } from '../run.ts'

/** What the sources of a dataset drop. It reads the partitions that no action has read, whatever `maxErrors` is. */
export async function badRecords(
  { lineage, environment }: Dataset,
  options: ActionOptions = {},
): Promise<BadRecords> {
  const { signal, name = 'badRecords' } = options
  const labels = environment.runner.labels(options)
  const lineages = ancestry(lineage, each => parentsOf(beforeCheckpoint(each)))
  if (lineages.some(each => each.op === 'deferred' && each.parents.length === 0))
    throw invalid('badRecords() does not look into a query: call it on the RDDs that the query reads')
  const bySource = new Map<string, BadRecords[]>()
  for (const source of lineages.filter(each => 'tolerance' in each)) {
    const plan = await sketch({ lineage: beforeCheckpoint(source), environment }, { signal })
    await scan(environment, plan, { signal, name, labels, isLimited: false })
    bySource.set(plan.nodes[0]!.fingerprint, environment.runner.drops.summaries(plan))
  }
  const all = [...bySource.values()].flat()
  return {
    count: all.reduce((sum, { count }) => sum + count, 0),
    examples: all.flatMap(({ examples }) => examples).slice(0, EXAMPLES_MAX),
    corruptFiles: all.flatMap(({ corruptFiles }) => corruptFiles),
  }
}

/**
 * A detached job has no requester to sum its tasks' reports, so the program counts before it submits. The job reads the
 * same versions of the files. @throws BAD_CONTENT past `maxErrors`
 */
export async function countBeforeDetaching(
  environment: DatasetEnvironment,
  plan: Plan,
  { signal, labels }: AbortOptions & { labels: JobLabels },
): Promise<void> {
  using _warning = environment.runner.drops.warnAtEnd(labels)
  await scan(environment, plan, { signal, name: 'detached: bad records', labels, isLimited: true })
}

async function scan(
  { runner }: DatasetEnvironment,
  plan: Plan,
  { isLimited, ...options }: AbortOptions & { name: string; labels: JobLabels; isLimited: boolean },
): Promise<void> {
  for (const each of runner.drops.scans(plan, { isLimited })) {
    for await (const _ of runner.run(each, { ...options, ordered: false, isHelper: true })) {
      // The runner takes the reports.
    }
  }
}

/** A checkpoint truncates the lineage, but its rows still lack what the sources dropped. */
function beforeCheckpoint(lineage: Lineage): Lineage {
  const { checkpoint, level: _level, snapshot: _snapshot, ...marks } = lineage.marks
  return checkpoint === undefined ? lineage : { ...lineage, marks }
}
