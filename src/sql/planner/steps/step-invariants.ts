import { invariant } from '../../../base/errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { isPartitioned, type Input, type Step } from './step.ts'

/** What must hold of every step that runs. A plan that breaks one of these would lose or repeat rows without an error. */
export function assertInvariants(step: Step): void {
  const { how, parts, inputs } = step
  invariant(Number.isInteger(parts) && parts >= 1, 'a step has at least one task')
  invariant(parts === 1 || (how !== 'whole' && how !== 'merge'), 'a whole query or a merge is one task')
  invariant(
    new Set(inputs.map(({ name }) => name)).size === inputs.length,
    'the inputs of a step have unique names',
  )
  const isDivided = (input: Input): boolean => isPartitioned(input) || input.where?.length === parts
  invariant(parts === 1 || inputs.some(isDivided), 'the tasks of a step divide an input')
  for (const input of inputs) assertInput(input, parts)
  assertKeys(step)
}

function assertInput(input: Input, parts: number): void {
  const lists = ['splits' in input ? input.splits : input.buckets, input.where]
  invariant(
    lists.every(list => list === undefined || list.length === 1 || list.length === parts),
    'an input has one entry for all tasks, or one for each',
  )
  const names = new Set(input.relation.columns.map(({ name }) => folded(name)))
  invariant(
    input.columns.every(({ name }) => names.has(folded(name))),
    'an input reads columns of its relation',
  )
  if ('splits' in input) {
    const { length } = input.relation.scan.files
    invariant(
      input.splits.every(splits => splits.every(({ file }) => file < length)),
      'a split is in a file of its table',
    )
    return
  }
  invariant(input.maps === undefined || input.maps.length === parts, 'each task has its range of map outputs')
  const { cut } = input.relation
  const filled = new Set(input.relation.filled)
  // After a nondeterministic step all buckets count as filled, but without `rowsMin` that for small outputs stays empty.
  if (cut.by === 'hash' && cut.rowsMin === 0) filled.delete(cut.buckets)
  invariant(
    input.buckets.every(buckets => new Set(buckets).size === buckets.length),
    'a task reads a bucket once',
  )
  const read = new Set(input.buckets.flat())
  invariant(filled.isSubsetOf(read), 'some task reads each bucket that has rows')
}

/** Equal keys must meet in one task. */
function assertKeys({ how, inputs }: Step): void {
  if (how !== 'by key') return
  const counts = inputs
    .filter(isPartitioned)
    .flatMap(({ relation }) =>
      relation.kind === 'exchange' && relation.cut.by === 'hash' ? relation.cut.buckets : [],
    )
  invariant(new Set(counts).size <= 1, 'tables that are joined by key have the same number of buckets')
}
