import { ownersByFingerprint } from '../lineage/assemble-plan.ts'
import type { PartialResult } from '../plan/ports/job-runner.ts'
import type { Plan, PlanNode } from '../plan/plan.ts'
import { MEMORY_LEVEL } from '../plan/storage-level.ts'
import { cacheChecksums } from '../shared/checkpoint-checksum.ts'
import type { SharedVariables } from '../shared/shared-variables.ts'

/** The checksums of the partitions of some RDDs, by fingerprint. Null where no task has reported one. */
type Checksums = Map<string, (number | null)[]>

/**
 * Runs a job so that a persisted RDD of random or time-dependent rows keeps the rows that it first had. As for a local
 * checkpoint, tasks report the checksum of each partition, and later plans accept no other.
 */
export function runWithChecksums(
  plan: Plan,
  variables: SharedVariables,
  run: (checked: Plan) => AsyncIterable<PartialResult>,
): AsyncIterable<PartialResult> {
  const known = checksumsOf(plan)
  return known.size === 0 ? run(plan) : recorded(run(checkedPlan(plan, known)), known, variables)
}

/** The lists belong to the snapshots, so `unpersist()` discards them. */
function checksumsOf(plan: Plan): Checksums {
  const known: Checksums = new Map()
  if (!plan.nodes.some(({ cached }) => cached)) return known
  const owners = ownersByFingerprint(plan)
  for (const { cached, fingerprint, partitions } of plan.nodes) {
    if (!cached) continue
    for (const { snapshot, isTemporary } of owners.get(fingerprint) ?? []) {
      if (isTemporary) continue
      if (snapshot?.node.fingerprint !== fingerprint || !snapshot.node.isNondeterministic) continue
      snapshot.checksums ??= Array.from({ length: partitions }, () => null)
      known.set(fingerprint, snapshot.checksums)
    }
  }
  return known
}

function checkedPlan(plan: Plan, known: Checksums): Plan {
  const nodes = plan.nodes.map((node): PlanNode => {
    const checksums = known.get(node.fingerprint)
    if (checksums === undefined) return node
    // Without the disk, mere memory pressure would make jobs fail.
    const level = { ...(node.level ?? MEMORY_LEVEL), disk: true, checked: true } as const
    return { ...node, level, checksums: [...checksums] }
  })
  // Both attempts of a map task would report, and only the leader knows whose output counts.
  const mayMislead =
    nodes.some(({ op }) => op === 'shuffle') && known.values().some(each => each.includes(null))
  return { ...plan, nodes, ...(mayMislead && { speculation: false }) }
}

async function* recorded(
  partials: AsyncIterable<PartialResult>,
  known: Checksums,
  variables: SharedVariables,
): AsyncGenerator<PartialResult> {
  // The last report counts, because a map task that runs again replaces its output.
  const record = (updates: Uint8Array | undefined): void => {
    for (const [fingerprint, partition, checksum] of cacheChecksums(updates))
      known.get(fingerprint)?.fill(checksum, partition, partition + 1)
  }
  using _maps = variables.watchMapUpdates(record)
  for await (const partial of partials) {
    record(partial.updates)
    yield partial
  }
}
