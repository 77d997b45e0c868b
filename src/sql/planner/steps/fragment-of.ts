import { truncate } from '../../../base/printable.ts'
import { printColumns } from '../../../rows/types/duckdb-types.ts'
import type { Lineage } from '../../../rdd/lineage/lineage.ts'
import type {
  FragmentInput,
  FragmentOutput,
  QuerySettings,
  ScannedRange,
} from '../../../rdd/plan/fragment.ts'
import type { TracedStep } from '../../../rdd/plan/traces/query-trace.ts'
import { calledIn } from '../../parser/text/tokens.ts'
import { traceOf } from './loads.ts'
import { weightOfAll, type InputSplit } from './relation.ts'
import { assertInvariants } from './step-invariants.ts'
import { descriptionOf, isPartitioned, plannedPeers, type Step } from './step.ts'

export type StepLineage = Lineage & { op: 'fragment'; step: TracedStep }

/** The lineage that runs a step. */
export function fragmentOf(step: Step, output: FragmentOutput, settings: QuerySettings): StepLineage {
  assertInvariants(step)
  const parents: Lineage[] = []
  let fetchedBytes = 0
  const inputs = step.inputs.map((input): FragmentInput => {
    const { name, columns, where, plannedRows: rows } = input
    const view = {
      name,
      columns: printColumns(columns),
      ...(where !== undefined && { where }),
      ...(rows !== undefined && { rows }),
    }
    if ('splits' in input)
      return {
        ...view,
        source: {
          kind: 'files',
          scan: input.relation.scan,
          ranges: input.splits.map(rangesOf),
        },
      }
    fetchedBytes += Math.floor(input.relation.bytes / input.buckets.length)
    return {
      ...view,
      source: {
        kind: 'exchange',
        parent: parents.push(input.relation.lineage) - 1,
        buckets: input.buckets,
        ...(input.maps && { maps: input.maps.map(({ range }) => range) }),
      },
    }
  })
  // Only partitioned inputs are sliced: a single task may need all rows, as for LIMIT, and broadcasts must stay whole.
  const splitBy = step.inputs.flatMap(input =>
    input.hash !== undefined && isPartitioned(input) ? [{ input: input.name, hash: input.hash }] : [],
  )
  const linearInput = linearInputOf(step)
  const weightBytes = Math.ceil(weightOfAll(step.inputs))
  const peers = plannedPeers(step)
  const fragment = {
    sql: step.sql,
    ...(step.traits && { traits: step.traits }),
    columns: printColumns(step.columns),
    inputs,
    fetchedBytes,
    weightBytes,
    splitBy,
    ...(linearInput !== undefined && { linearInput }),
    ...(step.mapsRows && { mapsRows: step.mapsRows }),
    ...(peers && { peers }),
    output,
    settings: settingsFor(step, output, settings),
  }
  return {
    op: 'fragment',
    label: labelOf(step),
    marks: { cachedAs: new Set() },
    parents,
    fragment,
    partitions: step.parts,
    step: traceOf(step),
  }
}

/** The input that a task which runs out of memory may process in slices, cut between any two rows. */
function linearInputOf({ how, inputs }: Step): string | undefined {
  // Each slice of a join with a frequent key gets the whole buckets of the other inputs.
  if (how === 'by key') return inputs.find(input => input.isLinear === true && isPartitioned(input))?.name
  const [only, other] = inputs.filter(isPartitioned)
  return only?.isLinear === true && other === undefined ? only.name : undefined
}

/** Leaves out the functions that a step does not call, so that their closures and packages do not travel with it. */
function settingsFor(step: Step, output: FragmentOutput, all: QuerySettings): QuerySettings {
  const { functions, ...settings } = all
  if (functions === undefined) return settings
  const cut = output.kind === 'exchange' ? output.cut : undefined
  const texts = new Set([step.sql, cut?.by === 'hash' ? cut.hash : cut?.by === 'range' ? cut.key : ''])
  for (const input of step.inputs) {
    const ofSplits = 'splits' in input ? input.splits.flat().map(({ where }) => where) : []
    for (const text of [input.hash, ...(input.where ?? []), ...ofSplits]) texts.add(text ?? '')
  }
  const names = new Set([...texts].flatMap(calledIn))
  const called = functions.filter(({ name }) => names.has(name))
  return called.length === 0 ? settings : { ...settings, functions: called }
}

/** The maximum length of a step's description in job and stage names. */
const LABEL_CHARS_MAX = 80

function labelOf(step: Step): string {
  const { how, operations } = step
  // The description of a single task only says why it is one.
  const label = `sql: ${how === 'whole' && operations ? operations.join(', ') : `${how}, ${descriptionOf(step)}`}`
  return truncate(label, LABEL_CHARS_MAX)
}

/** Merges adjacent row groups of a block. Most ranges then recur across queries, which can share the cached copies. */
function rangesOf(splits: readonly InputSplit[]): ScannedRange[] {
  const ranges: ScannedRange[] = []
  for (const [index, { file, start, end, blockId, where, piece }] of splits.entries()) {
    const last = ranges.at(-1)
    const isNext = last?.file === file && last.end === start && last.where === where && !last.rows && !piece
    if (isNext && splits[index - 1]?.blockId === blockId) last.end = end
    else ranges.push({ file, start, end, ...piece, ...(where !== undefined && { where }) })
  }
  return ranges
}
