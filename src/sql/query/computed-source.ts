import { encodeRows } from '../../rows/index.ts'
import { duckdbVersion } from '../duckdb/library.ts'
import { origin } from '../../rdd/lineage/builders.ts'
import type { Lineage } from '../../rdd/lineage/lineage.ts'
import { sizeOf } from '../../rdd/plan/inputs/file-layout.ts'
import type { QuerySettings } from '../../rdd/plan/fragment.ts'
import type { TableSource } from '../sources/table-source.ts'
import type { Exchange } from '../planner/steps/relation.ts'
import type { ActionContext } from '../planner/steps/step-runner.ts'
import type { SqlStep } from '../planner/steps/step.ts'

/** What queries and datasets have in common as the tables of other queries. */

export type ComputedResult = { relation: Exchange; steps: SqlStep[] }

/** Materializes a lineage, and returns one that reads its partitions from replicated files. */
export type Store = (lineage: Lineage, action: ActionContext) => Promise<Lineage>

/** A table that is computed: a query or a dataset. */
export interface ComputedSource extends TableSource {
  /** Stores the result once, so that it no longer depends on its input files. */
  store(action: ActionContext): Promise<void>
}

/** Stores an exchange's data buckets as replicated files, omitting the bucket of sizes. */
export async function storeResult(
  { relation, steps }: ComputedResult,
  store: Store,
  action: ActionContext,
): Promise<ComputedResult> {
  const { lineage: parent, filled } = relation
  const lineage = await store({ op: 'prune', ...origin('sql'), parent, kept: filled }, action)
  const bytes = relation.bytes || sizeOf((lineage.marks.files ?? []).flatMap(file => file.blocks))
  return {
    relation: { ...relation, lineage, bytes, filled: [...filled.keys()] },
    steps: steps.map(step => (step === steps.at(-1) ? { ...step, what: `${step.what}; stored` } : step)),
  }
}

export function plainSettings(): QuerySettings {
  return { values: encodeRows([]), timeZone: 'UTC', version: duckdbVersion() ?? '', nonce: '' }
}
