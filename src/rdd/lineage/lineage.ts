import type { AbortOptions } from '../../base/time/deadline.ts'
import type { Resources } from '../../base/resources.ts'
import type { TextDecodingOptions } from '../../base/content/text-bytes.ts'
import type { ClosureLinks, PackageDependency, TracedClosure } from '../../closure/index.ts'
import type { FileLayout, FoundFile } from '../plan/inputs/file-layout.ts'
import type { Attempt } from '../plan/attempt.ts'
import type { Fragment, TableVersion } from '../plan/fragment.ts'
import type { JobLabels } from '../plan/ports/job-runner.ts'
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
import type { QueryText, TracedStep } from '../plan/traces/query-trace.ts'
import type { Tolerance } from '../shared/drop-report.ts'
import type { RddMarks } from './frozen-node.ts'

/**
 * The lineage: how an RDD is computed from its parents, as a graph of plain objects that operators build. It holds the
 * user's function objects, whose captured values are read only when an action *freezes* it into a plan (freeze.ts).
 */

export type UserFunction = (...values: never[]) => unknown

export interface UserFn {
  kind: 'user'
  fn: UserFunction
  /** Set for an action's function, which is captured when the action is called. */
  captured?: TracedClosure
  /** The ids of the classes in the zero value that it receives. */
  classes?: ReadonlySet<string>
}

/** A user function, or a builtin (builtins.ts) that may wrap other functions. */
export type LineageFn =
  | UserFn
  | { kind: 'builtin'; name: string; fns?: readonly LineageFn[]; args?: readonly unknown[] }
  /** A serialized closure from an earlier plan. */
  | {
      kind: 'captured'
      closure: Uint8Array
      links: ClosureLinks | undefined
      packages: readonly PackageDependency[]
    }

export type LineageStep = Step<LineageFn>
export type LineageCombine = CombineSpec<LineageFn>
export type LineageAction = Action<LineageFn>

/**
 * The partitioning that an operator requests. `partitions` defaults to the count of the largest parent. If the user
 * specified nothing, a parent's partitioner of that size is reused, which saves its shuffle.
 */
export type Partitioning =
  | { kind: 'default'; partitions?: number }
  | { kind: 'range'; partitions?: number; ascending: boolean }
  | { kind: 'custom'; partitions?: number; fn: LineageFn }
  | { kind: 'given'; partitions: number; partitioner: PartitionerSpec & { kind: 'range' } }

/** A partitioner taken from a plan, with no references into that plan. */
export type GivenPartitioner =
  | Exclude<PartitionerSpec, { kind: 'custom' }>
  | { kind: 'custom'; partitions: number; fn: LineageFn }

interface LineageBase {
  /** The operator's public name: "reduceByKey". */
  label: string
  /** Where the user called it: "job.ts:12". */
  at?: string
  marks: Marks
  /** A source that adds partition columns, although its options do not ask for them. */
  hasImplicitFolders?: boolean
  /** A source whose paths were given as a list, such as `batch.paths`. */
  hasPathList?: boolean
}

/** The mutable attributes of an RDD: its name, its storage level and memoized metadata. Its data never changes. */
export interface Marks extends RddMarks {
  /** Splits of a text file, once resolved: an RDD reads the version of the file that its first action saw. */
  splits?: TextSplit[]
  /** The same for other file sources. */
  files?: FoundFile[]
  /** The partition columns that the rows have got by default. */
  implicitColumns?: readonly string[]
  /** The reader that the inspection of these files has chosen. */
  read?: LineageFn | undefined
  /** Set if the files are a snapshot of a Delta table. */
  table?: TableVersion | undefined
  /** Bounds of a range partitioning, once sampled (encoded rows). */
  bounds?: Uint8Array
  /** Replaces the RDD's lineage. It reads a directory of the mesh or, without `path`, the executors' caches. */
  checkpoint?: { path?: string; lineage: Lineage }
  /** The expansion of a deferred operator, valid while its parents have these fingerprints. */
  made?: { lineage: Lineage; parents: string }
}

/** The resolved files of a source, with their metadata. `read` replaces the lineage's reader. */
type FoundSource = Pick<Marks, 'read' | 'table' | 'statistics'> & { files: FoundFile[] }

/** Lets a deferred operator inspect its parents while an action freezes the lineage. */
export interface Probe {
  /** False when only explaining. `run` then returns no rows, and the expansion is a placeholder. */
  readonly runsJobs: boolean
  /** The operator's rows go straight to the caller or into a write, so nothing depends on its partitions. */
  readonly isForCaller?: boolean
  /** The action's options, for an operator that runs jobs over its own lineages. */
  readonly options: AbortOptions & {
    labels?: JobLabels
    taskTimeoutMs?: number | undefined
    /** The action is a write with `mergeSchema`, so sources find the columns of all their files. */
    mergesSchema?: boolean | undefined
  }
  partitions(parent: Lineage): number
  partitioner(parent: Lineage): PartitionerSpec | undefined
  /**
   * Runs a small job on a parent: the rows of each partition's partial result, by partition. Empty where not asked for.
   * @param only Partitions wanted. @default all
   */
  run(parent: Lineage, action: LineageAction, what: string, only?: readonly number[]): Promise<unknown[][]>
}

/** The cached partitions of a local checkpoint. */
export interface CheckpointedPartitions {
  fingerprint: string
  partitions: number
  /** Of the copies whose attempts were accepted. */
  checksums: (number | null)[]
  partitioner?: GivenPartitioner
}

export type Lineage = LineageBase &
  (
    | { op: 'parallelize'; slices: Uint8Array[] }
    | { op: 'range'; start: number; step: number; count: number; partitions: number }
    | ({
        op: 'textFile'
        paths: readonly string[]
        minPartitions: number
        /** The specified encoding makes files unsplittable. */
        isWhole?: boolean
        /** Replaces `json` and the parser in the next step, if the files lie in partition folders. */
        jsonInFolders?: TolerantText['json']
      } & TextDecodingOptions &
        TolerantText)
    | {
        op: 'files'
        paths: readonly string[]
        layout: FileLayout
        read: LineageFn
        tolerance?: Tolerance
        /** Set for CSV files whose types are inferred, except for those of the `declared` columns. */
        inference?: {
          declared: readonly string[]
          /** Reads the files with strings in these columns. @param listed The files, if they have been listed. */
          withText(columns: readonly string[], listed: FoundFile[] | undefined): Lineage
          /** Samples the files for the columns that stay text because they have several readings, each with its error. */
          ambiguities(
            listed: FoundFile[],
            options: AbortOptions,
          ): Promise<Map<string | number, { example: string; error: string }>>
        }
        /** Finds the files, once. @param resolve Gives those that the paths stand for. */
        find?: (resolve: () => Promise<FoundFile[]>, options: AbortOptions) => Promise<FoundSource>
        /** The partitioner of the stored pairs. It applies if there is one file per partition. */
        partitioner?: GivenPartitioner
      }
    /** A local checkpoint: partitions cached under this fingerprint, without lineage. */
    | ({ op: 'kept' } & CheckpointedPartitions)
    | {
        op: 'steps'
        parent: Lineage
        steps: readonly LineageStep[]
        keepsPartitioner: boolean
        /** It parses the lines of `jsonLines`. */
        isParser?: boolean
      }
    /** The elements of the parent, in a stage whose tasks each need these resources. */
    | { op: 'resources'; parent: Lineage; resources: Resources }
    | { op: 'union'; parents: readonly Lineage[] }
    /** Combines pairs by key. Narrow if the parent already has this partitioning. */
    | { op: 'combine'; parent: Lineage; by: Partitioning; combine: LineageCombine }
    /** Rows [key, [values of parent 0, values of parent 1, …]]. */
    | { op: 'cogroup'; parents: readonly Lineage[]; by: Partitioning }
    /** Neighbouring partitions become one; never more than the parent has. */
    | { op: 'coalesce'; parent: Lineage; partitions: number }
    /** The parents have equal partition counts. `fn` gets an iterator over each. */
    | { op: 'zip'; parents: readonly Lineage[]; fn: LineageFn }
    | { op: 'cartesian'; parents: readonly [Lineage, Lineage] }
    | {
        op: 'fragment'
        parents: readonly Lineage[]
        fragment: Fragment
        partitions: number
        step?: TracedStep
        /** Set for a small query. */
        attempt?: Attempt
      }
    /** Only these partitions, ascending: the others need not be computed. */
    | { op: 'prune'; parent: Lineage; kept: readonly number[] }
    /** An operator that depends on its parents' data. It expands into a lineage once, when an action freezes it. */
    | {
        op: 'deferred'
        parents: readonly Lineage[]
        make: (probe: Probe) => Promise<Lineage>
        /** The text of the query that it plans. */
        sql?: QueryText
        /** Called by each action. A new value discards the earlier expansion. */
        generation?: () => number
        /** Makes all later actions read the same rows of the query. */
        hold?: () => void
      }
  )

export function parentsOf(lineage: Lineage): readonly Lineage[] {
  if (lineage.marks.checkpoint !== undefined) return [lineage.marks.checkpoint.lineage]
  if ('parents' in lineage) return lineage.parents
  return 'parent' in lineage ? [lineage.parent] : []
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

/** The top-level functions of one node, excluding those that builtins wrap. */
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
  // Its function may read a broadcast, which lives only as long as that plan's handles.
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
