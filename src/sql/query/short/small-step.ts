import { isRemoteFile } from '../../../rdd/plan/remote-access.ts'
import { mayGenerate } from '../../parser/traits/generators.ts'
import type { Query } from '../../parser/tree.ts'
import { bytesOfAll } from '../../planner/planner-context.ts'
import { hasLongRows } from '../../planner/steps/relation.ts'
import type { QuerySpec } from '../query-spec.ts'
import type { Planned } from '../query-steps.ts'
import type { StoredInput } from './fetch-price.ts'
import { ATTEMPT } from './limits.ts'

/** The tables of a query's only step, if the process that has planned it may try to run it. Otherwise undefined. */
export function smallInputsOf(
  { last, isSmall }: Planned,
  tree: Query | undefined,
  { environment, settings, tuning }: QuerySpec,
): StoredInput[] | undefined {
  if (!(tuning.shortPath ?? environment.hasShortPath) || !isSmall || tree === undefined) return undefined
  // The program's functions run in workers.
  if (settings.functions !== undefined) return undefined
  const inputs: StoredInput[] = []
  for (const input of last.inputs) {
    // A view that hides rows from a reader is an earlier step, so its files stay out of the reader's process.
    if (!('splits' in input) || hasLongRows(input) || input.relation.scan.files.some(isRemoteFile))
      return undefined
    inputs.push({ columns: input.columns, relation: { ...input.relation, splits: input.splits.flat() } })
  }
  const fits = bytesOfAll(inputs) < Math.min(tuning.wholeBytes, ATTEMPT.inputBytes)
  return fits && !mayGenerate(tree) ? inputs : undefined
}
