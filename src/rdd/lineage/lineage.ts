import type { AbortOptions } from '../../base/deadline.ts'
import type { Resources } from '../../base/resources.ts'
import type { TextReading } from '../../base/content/text-bytes.ts'
import type { ClosureLinks, PackageNeed, TracedClosure } from '../../closure/index.ts'
import type { FileLayout, FoundFile } from '../plan/inputs/file-layout.ts'
import type { Fragment, TableVersion } from '../plan/fragment.ts'
import type { JobLabels } from '../plan/job-runner.ts'
import type {
  Action,
  CombineSpec,
  FunctionRef,
  PartitionerSpec,
  Plan,
  Step,
  TextSplit,
  TolerantText,
} from '../plan/plan.ts'
import type { TracedStep } from '../plan/query-trace.ts'
import type { Tolerance } from '../shared/drop-report.ts'
import type { RddMarks } from './frozen-node.ts'

/**
 * The lineage: how an RDD is computed from its parents, as a graph of plain objects that operators build and actions
 * freeze into a plan. It still holds the user's function objects: what they capture is read when an action runs.
 */

export type UserFunction = (...values: never[]) => unknown

export interface UserFn {
  kind: 'user'
  fn: UserFunction
  /** What it captures, where that is read already: an action runs at once. */
  captured?: TracedClosure
}

/** A function of the user, or one of the engine (builtins.ts) around others. */
export type LineageFn =
  | UserFn
  | { kind: 'builtin'; name: string; fns?: readonly LineageFn[]; args?: readonly unknown[] }
  /** One of an earlier plan. */
  | {
      kind: 'captured'
      closure: Uint8Array
      links: ClosureLinks | undefined
      packages: readonly PackageNeed[]
    }

export type LineageStep = Step<LineageFn>
export type LineageCombine = CombineSpec<LineageFn>
export type LineageAction = Action<LineageFn>

/**
 * How an operator wants its pairs partitioned. Without `partitions`: as many as the largest parent has, and where the
 * user asked for nothing at all, a parent's own partitioner if it has that many, which saves its shuffle.
 */
export type Partitioning =
  | { kind: 'default'; partitions?: number }
  | { kind: 'range'; partitions?: number; ascending: boolean }
  | { kind: 'custom'; partitions?: number; fn: LineageFn }
  /** Exactly this one. */
  | { kind: 'given'; partitions: number; partitioner: PartitionerSpec & { kind: 'range' } }

/** A partitioner found in a plan, which holds without that plan. */
export type GivenPartitioner =
  | Exclude<PartitionerSpec, { kind: 'custom' }>
  | { kind: 'custom'; partitions: number; fn: LineageFn }

interface LineageBase {
  /** Operator as the user knows it: "reduceByKey". */
  label: string
  /** Where the user called it: "job.ts:12". */
  at?: string
  marks: Marks
}

/** What may still change on an RDD: how it is kept and called, and what has been found out; never its data. */
export interface Marks extends RddMarks {
  /** Splits of a text file, once resolved: an RDD reads the version of the file that its first action saw. */
  splits?: TextSplit[]
  /** The same of other files. */
  files?: FoundFile[]
  /** The reader that the inspection of these files has chosen. */
  read?: LineageFn | undefined
  /** The version of a Delta table that these files are. */
  table?: TableVersion | undefined
  /** Bounds of a range partitioning, once sampled (encoded rows). */
  bounds?: Uint8Array
  /**
   * The lineage that reads its elements: what it was computed from no longer matters. From a mesh directory, or (without a
   * path) from what executors keep.
   */
  checkpoint?: { path?: string; lineage: Lineage }
  /** What a deferred operator was found to be, as long as its parents have these fingerprints. */
  made?: { lineage: Lineage; parents: string }
}

/** The files of a source, and what has been found out with them. `read` replaces that of the lineage. */
type FoundSource = Pick<Marks, 'read' | 'table'> & { files: FoundFile[] }

/** What a deferred operator may find out about its parents, when an action freezes the lineage. */
export interface Probe {
  /** False when the lineage is only explained: then `run` gives nothing, and what is made of it stands for the real thing. */
  readonly runsJobs: boolean
  /** Of the action, for an operator that runs jobs over lineages of its own. */
  readonly options: AbortOptions & { labels?: JobLabels; taskTimeoutMs?: number | undefined }
  partitions(parent: Lineage): number
  partitioner(parent: Lineage): PartitionerSpec | undefined
  /**
   * Runs a small job on a parent: the rows of each partition's partial result, by partition. Empty where not asked for.
   * @param only Partitions wanted. @default all
   */
  run(parent: Lineage, action: LineageAction, what: string, only?: readonly number[]): Promise<unknown[][]>
}

export type Lineage = LineageBase &
  (
    | { op: 'parallelize'; slices: Uint8Array[] }
    | { op: 'range'; start: number; step: number; count: number; partitions: number }
    | ({
        op: 'textFile'
        paths: readonly string[]
        minPartitions: number
        /** Nobody can begin in the middle of a file: of the encoding that was named. */
        isWhole?: boolean
      } & TextReading &
        TolerantText)
    | {
        op: 'files'
        paths: readonly string[]
        layout: FileLayout
        read: LineageFn
        tolerance?: Tolerance
        /** Finds the files, once. @param resolve Gives those that the paths stand for. */
        find?: (resolve: () => Promise<FoundFile[]>, options: AbortOptions) => Promise<FoundSource>
        /** Of the pairs in the files, when there is one file for each of its partitions. */
        partitioner?: GivenPartitioner
      }
    /** Partitions that executors keep under this fingerprint, and nothing to compute them from. */
    | { op: 'kept'; fingerprint: string; partitions: number; partitioner?: GivenPartitioner }
    | { op: 'steps'; parent: Lineage; steps: readonly LineageStep[]; keepsPartitioner: boolean }
    /** The elements of the parent, in a stage whose tasks each need these resources. */
    | { op: 'resources'; parent: Lineage; resources: Resources }
    | { op: 'union'; parents: readonly Lineage[] }
    /** Pairs brought together by key; narrow when the parent is already partitioned so. */
    | { op: 'combine'; parent: Lineage; by: Partitioning; combine: LineageCombine }
    /** Rows [key, [values of parent 0, values of parent 1, …]]. */
    | { op: 'cogroup'; parents: readonly Lineage[]; by: Partitioning }
    /** Neighbouring partitions become one; never more than the parent has. */
    | { op: 'coalesce'; parent: Lineage; partitions: number }
    /** Partitions side by side, as many of each; `fn` gets an iterator over each. */
    | { op: 'zip'; parents: readonly Lineage[]; fn: LineageFn }
    | { op: 'cartesian'; parents: readonly [Lineage, Lineage] }
    | {
        op: 'fragment'
        parents: readonly Lineage[]
        fragment: Fragment
        partitions: number
        step?: TracedStep
      }
    /** Only these partitions, ascending: the others need not be computed. */
    | { op: 'prune'; parent: Lineage; kept: readonly number[] }
    /** An operator that depends on what its parents come to: made when an action freezes it, once, from their lineages. */
    | {
        op: 'deferred'
        parents: readonly Lineage[]
        make: (probe: Probe) => Promise<Lineage>
        /** The text of the query that it plans. */
        sql?: string
      }
  )

export function parentsOf(lineage: Lineage): readonly Lineage[] {
  if (lineage.marks.checkpoint !== undefined) return [lineage.marks.checkpoint.lineage]
  switch (lineage.op) {
    case 'parallelize':
    case 'range':
    case 'textFile':
    case 'files':
    case 'kept':
      return []
    case 'steps':
    case 'resources':
    case 'combine':
    case 'coalesce':
    case 'prune':
      return [lineage.parent]
    case 'union':
    case 'cogroup':
    case 'zip':
    case 'cartesian':
    case 'fragment':
    case 'deferred':
      return lineage.parents
  }
}

/** Every lineage that `target` is computed from, each once, parents first, `target` last. Not recursive: loops make chains of thousands. */
export function ancestry(target: Lineage, parentsToVisit = parentsOf): Lineage[] {
  const order: Lineage[] = []
  const seen = new Set<Lineage>()
  const stack: { lineage: Lineage; parentsDone: boolean }[] = [{ lineage: target, parentsDone: false }]
  for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
    if (top.parentsDone) {
      order.push(top.lineage)
      continue
    }
    if (seen.has(top.lineage)) continue
    seen.add(top.lineage)
    stack.push({ lineage: top.lineage, parentsDone: true })
    const parents = parentsToVisit(top.lineage)
    for (let i = parents.length - 1; i >= 0; i--) stack.push({ lineage: parents[i]!, parentsDone: false })
  }
  return order
}

/** The functions that one lineage names, without those that builtins are built around. */
export function functionsOf(lineage: Lineage): LineageFn[] {
  const by = 'by' in lineage ? lineage.by : 'partitioner' in lineage ? lineage.partitioner : undefined
  const fns = by?.kind === 'custom' ? [by.fn] : []
  if (lineage.op === 'steps') return lineage.steps.map(step => (step.op === 'sort' ? step.by : step.fn))
  if (lineage.op === 'zip') return [lineage.fn]
  if (lineage.op === 'files') return [lineage.read, ...fns]
  if (lineage.op !== 'combine') return fns
  const { combine } = lineage
  if (combine.kind === 'aggregate')
    return [combine.create, combine.mergeValue, combine.mergeCombiners, ...fns]
  return combine.kind === 'reduce' ? [combine.fn, ...fns] : fns
}

/** The partitioner of a plan's last node. */
export function givenPartitioner({
  nodes,
  closures,
  packages = [],
  broadcasts = [],
}: Plan): GivenPartitioner | undefined {
  const partitioner = nodes.at(-1)?.partitioner
  if (partitioner?.kind !== 'custom') return partitioner
  // Its function may read one of them, which ends when its plan's handles do.
  if (broadcasts.length > 0) return undefined
  const given = (ref: FunctionRef): LineageFn => {
    if (ref.kind === 'closure')
      return { kind: 'captured', closure: closures[ref.id]!, links: ref.links, packages }
    const { fns, ...rest } = ref
    return { ...rest, ...(fns !== undefined && { fns: fns.map(given) }) }
  }
  return { ...partitioner, fn: given(partitioner.fn) }
}

export function user(fn: UserFunction): LineageFn {
  return { kind: 'user', fn }
}

export function builtin(
  name: string,
  fns: readonly LineageFn[] = [],
  args: readonly unknown[] = [],
): LineageFn {
  return { kind: 'builtin', name, ...(fns.length > 0 && { fns }), ...(args.length > 0 && { args }) }
}
