import type { TracedStep } from '../../../rdd/plan/traces/query-trace.ts'
import { shownPath } from '../../../rdd/plan/remote-access.ts'
import { readFractionOf, type Exchange, type InputSplit, type Relation } from './relation.ts'
import {
  descriptionOf,
  isPartitioned,
  type Input,
  type Load,
  type SqlStep,
  type Step,
  type StepInput,
} from './step.ts'

/** The input sizes of a step's tasks, known in advance from footers and from the output of earlier steps. */

/** The step as `steps()` reports it. @param isMeasured The preceding steps have run, so their sizes are exact. */
export function reportOf(step: Step, isMeasured: boolean): SqlStep {
  const { how, parts, operations } = step
  const outline = { how, what: descriptionOf(step), parts, ...(operations && { operations }) }
  // Nothing is known of the rows of an RDD before a step has read them.
  const known = step.inputs.filter(({ relation }) => relation.kind === 'stored' || relation.bucketRows)
  if (!isMeasured || known.length === 0) return outline
  const inputs: StepInput[] = []
  const partitioned: Load[][] = []
  for (const input of known) {
    const loads = loadsOf(input)
    const isBroadcast = parts > 1 && !isPartitioned(input)
    if (!isBroadcast) partitioned.push(loads)
    inputs.push({
      tables: tablesOf(input.relation),
      isBroadcast,
      ...sumOf(loads),
      fullestTask: fullestOf(loads),
    })
  }
  const tasks = Array.from({ length: parts }, (_, task) =>
    sumOf(partitioned.flatMap(loads => loads[task] ?? [])),
  )
  return { ...outline, inputs, fullestTask: fullestOf(tasks) }
}

/** The step as the plan of a query shows it. */
export function traceOf(step: Step): TracedStep {
  const { how, parts, inputs, operations, computes = [] } = step
  return {
    how,
    what: descriptionOf(step),
    ...(operations && { operations }),
    ...(computes.length > 0 && { computes }),
    tasks: parts,
    inputs: inputs.map(input => {
      const { relation } = input
      const isBroadcast = parts > 1 && !isPartitioned(input)
      if (relation.kind === 'stored')
        return { isBroadcast, table: tablesOf(relation).join(', '), ...sumOf(loadsOf(input)) }
      return { isBroadcast, ...(relation.step ? { from: relation.step } : { table: 'a dataset' }) }
    }),
  }
}

function fullestOf(tasks: readonly Load[]): Load {
  const measure = sumOf(tasks).rows === undefined ? 'bytes' : 'rows'
  return tasks.reduce((most, each) => (each[measure]! > most[measure]! ? each : most), tasks[0] ?? sumOf([]))
}

/** The paths of the source tables of these rows. */
export function tablesOf(relation: Relation): string[] {
  if (relation.kind === 'exchange') return relation.tables ?? []
  const { paths, files } = relation.scan
  return paths ?? files.slice(0, 1).map(({ path }) => shownPath(path))
}

export function sumOf(loads: readonly Load[]): Load {
  const bytes = Math.round(loads.reduce((sum, each) => sum + each.bytes, 0))
  if (loads.some(({ rows }) => rows === undefined)) return { bytes }
  return { rows: Math.round(loads.reduce((sum, each) => sum + each.rows!, 0)), bytes }
}

/** A load as a fraction of the total: by rows if both are known, else by bytes. */
export function fractionOf(load: Load, whole: Load): number {
  const hasRows = load.rows !== undefined && whole.rows !== undefined
  return (hasRows ? load.rows! / whole.rows! : load.bytes / whole.bytes) || 0
}

/** One load per task, or one for a broadcast. Tasks that filter the same split are assumed to share it evenly. */
function loadsOf(input: Input): Load[] {
  const isFiltered = input.where !== undefined
  if ('buckets' in input) {
    const { rows, bytes } = input.relation
    const byTask = input.maps?.map(each => each.rows) ?? rowsByTask(input.relation, input.buckets, isFiltered)
    return byTask.map(taskRows =>
      sumOf([{ rows: taskRows, bytes: rows === 0 ? 0 : (bytes * taskRows) / rows }]),
    )
  }
  const fraction = readFractionOf(input.relation, input.columns)
  const placeOf = ({ file, start }: InputSplit): string => `${file} ${start}`
  const readers = Map.groupBy(
    input.splits.flat().filter(({ where }) => isFiltered || where !== undefined),
    placeOf,
  )
  const loadOf = (split: InputSplit): Load => {
    const tasks = readers.get(placeOf(split))?.length ?? 1
    const bytes = (fraction * (split.end - split.start)) / tasks
    return split.rows === undefined ? { bytes } : { rows: split.rows / tasks, bytes }
  }
  return input.splits.map(splits => sumOf(splits.map(loadOf)))
}

function rowsByTask(
  { cut, rows, filled, bucketRows = [] }: Exchange,
  buckets: readonly number[][],
  isFiltered: boolean,
): number[] {
  if (buckets.length === 1 && buckets[0]!.length === filled.length) return [filled.length === 0 ? 0 : rows]
  if (cut.by === 'hash' && isFiltered) {
    // Each task also filters the unpartitioned small outputs, whose rows are counted under their keys' buckets.
    const byTask = buckets.map(() => 0)
    for (const [bucket, count] of bucketRows) byTask[bucket % byTask.length]! += count
    return byTask
  }
  const counts = new Map(bucketRows)
  const readers = Map.groupBy(isFiltered ? buckets.flat() : [], bucket => bucket)
  return buckets.map(ofTask =>
    ofTask.reduce((sum, bucket) => sum + (counts.get(bucket) ?? 0) / (readers.get(bucket)?.length ?? 1), 0),
  )
}
