import type { AbortOptions } from '../../base/deadline.ts'
import { JOBS } from '../config.ts'
import type { ClassRegistry } from '../plan/class-registry.ts'
import { partsOf } from '../plan/file-layout.ts'
import type { FileResolver, JobLabels, JobRunner } from '../plan/job-runner.ts'
import { smallTogether } from '../plan/neighbours.ts'
import { reachable } from '../plan/plan-graph.ts'
import type {
  Action,
  CombineSpec,
  FunctionRef,
  NodeId,
  PartitionerSpec,
  Plan,
  PlanNode,
  Step,
  TextSplit,
} from '../plan/plan.ts'
import { keptLevel, strongerLevel } from '../plan/storage-level.ts'
import { invalid } from './arguments.ts'
import {
  ancestry,
  builtin,
  type GivenPartitioner,
  type Lineage,
  type LineageAction,
  type Partitioning,
  type Probe,
} from './lineage.ts'
import type { CaptureEnvironment } from './operand.ts'
import { reusablePartitioner, samePartitioner, wantedPartitions } from './partitioner.ts'
import { PlanFunctions } from './plan-functions.ts'
import { PlanNodes } from './plan-nodes.ts'
import { sampleBounds } from './range-bounds.ts'
import { partials } from './requester.ts'

/** What freezing needs of the context that a lineage belongs to. */
export interface FreezeEnvironment extends Pick<CaptureEnvironment, 'capture'> {
  files: FileResolver
  /** Runs the jobs that an operator needs first. */
  runner: JobRunner
  /** Those that the user declared. */
  classes: ClassRegistry
}

export interface FreezeOptions extends AbortOptions {
  /** Run the sampling jobs that sorts need; false leaves their bounds empty, good enough to explain. @default true */
  sample?: boolean
  /** Of each task of the job; those of jobs that it needs first have none. @default none */
  taskTimeoutMs?: number | undefined
  /** Of the action, for the jobs that it needs first. @default those set when they run */
  labels?: JobLabels
  /** Values of broadcasts go with the plan, which is to outlive the requester. @default false: they are the session's */
  withValues?: boolean
}

/**
 * Freezes a lineage and an action into a plan: files resolved, sorts sampled, shuffles that an equal partitioner makes
 * needless left out, each function captured once, equal parts merged into one node.
 * @throws what resolving files, capturing closures (CLOSURE_REFUSED) and running sampling jobs throws.
 */
export async function freeze(
  target: Lineage,
  action: LineageAction,
  environment: FreezeEnvironment,
  options: FreezeOptions = {},
): Promise<Plan> {
  const freezer = new Freezer(environment, options)
  for (const lineage of ancestry(target)) await freezer.add(lineage)
  const plan = freezer.plan(target, action)
  const { taskTimeoutMs } = options
  if (taskTimeoutMs === undefined) return plan
  const isCount = Number.isSafeInteger(taskTimeoutMs) && taskTimeoutMs >= 1
  if (!isCount || taskTimeoutMs > JOBS.taskTimeoutMaxMs) {
    throw invalid(`taskTimeoutMs is a whole number from 1 to ${JOBS.taskTimeoutMaxMs}, not ${taskTimeoutMs}`)
  }
  return { ...plan, taskTimeoutMs }
}

/** Makes nodes of lineages, in the order in which they depend on each other. */
class Freezer {
  readonly #environment: FreezeEnvironment
  readonly #options: FreezeOptions
  readonly #functions: PlanFunctions
  readonly #nodes: PlanNodes
  readonly #ids = new Map<Lineage, NodeId>()

  constructor(environment: FreezeEnvironment, options: FreezeOptions) {
    this.#environment = environment
    this.#options = options
    this.#functions = new PlanFunctions(environment.capture)
    this.#nodes = new PlanNodes(closure => this.#functions.hashOf(closure))
  }

  /** Parents first. */
  async add(lineage: Lineage): Promise<void> {
    this.#options.signal?.throwIfAborted()
    const id = await this.#freeze(lineage)
    this.#ids.set(lineage, id)
    const node = this.#nodes.all[id]!
    if (lineage.marks.name !== undefined) node.name ??= lineage.marks.name
    const { level } = lineage.marks
    if (level === undefined) return
    const wanted = keptLevel(level)
    node.level = node.level === undefined ? wanted : strongerLevel(node.level, wanted)
    node.cached = true
    lineage.marks.keptAs.add(node.fingerprint)
  }

  plan(target: Lineage, action: LineageAction): Plan {
    return this.#sealed(this.#ids.get(target)!, this.#functions.ofAction(action, target.label))
  }

  /** A plan that ends with this node, with all that its functions refer to. */
  #sealed(root: NodeId, action: Action): Plan {
    const { classes, packages: ofClasses } = this.#environment.classes
    const { closures } = this.#functions
    const plan = reachable({ version: 2, nodes: this.#nodes.all, closures, action }, root)
    this.#functions.need(ofClasses)
    const { packages } = this.#functions
    return {
      ...plan,
      ...(classes.length > 0 && { classes: [...classes] }),
      ...(packages.length > 0 && { packages }),
      ...this.#functions.sharedBy(plan.closures, this.#options.withValues === true),
    }
  }

  async #freeze(lineage: Lineage): Promise<NodeId> {
    const saved = lineage.marks.checkpoint?.lineage
    // Not there when it was made while this very lineage was being frozen: then it is computed once more.
    if (saved !== undefined && this.#ids.has(saved)) return this.#ids.get(saved)!
    switch (lineage.op) {
      case 'parallelize':
        return this.#nodes.add(
          { op: 'parallelize', slices: lineage.slices, partitions: lineage.slices.length },
          lineage,
        )
      case 'range': {
        const { start, step, count, partitions } = lineage
        return this.#nodes.add({ op: 'range', start, step, count, partitions }, lineage)
      }
      case 'textFile': {
        const { paths, minPartitions, isWhole = false, encoding, strict, marks } = lineage
        const { signal } = this.#options
        // Of two actions that resolve at the same time, both go on with what the first has found.
        if (marks.splits === undefined) {
          const found = await this.#environment.files.resolveText(paths, minPartitions, { signal, isWhole })
          marks.splits ??= smallTogether(found, splitBytes, minPartitions).map(([first, ...more]) =>
            more.length === 0 ? first : { ...first, more },
          )
        }
        const splits = marks.splits
        return this.#nodes.add(
          {
            op: 'textFile',
            path: paths.join(','),
            splits,
            partitions: splits.length,
            ...(encoding !== undefined && { encoding }),
            ...(strict !== undefined && { strict }),
          },
          lineage,
        )
      }
      case 'files': {
        const { paths, layout, marks } = lineage
        const { signal } = this.#options
        if (marks.files === undefined) {
          const cut = layout.by === 'block' ? layout.cuts[0] : undefined
          const found = await this.#environment.files.resolveFiles(paths, { signal, ...(cut && { cut }) })
          marks.files ??= found
        }
        const parts = partsOf(marks.files, layout)
        const files = marks.files.map(({ path, fileId, blocks }) => ({ path, fileId, blocks }))
        const read = this.#functions.take(lineage.read, lineage.label)
        const partitioner = this.#given(lineage.partitioner, parts.length, lineage.label)
        const path = paths.join(',')
        return this.#nodes.add(
          { op: 'files', path, files, parts, read, partitions: parts.length, ...partitioner },
          lineage,
        )
      }
      case 'kept': {
        const { fingerprint, partitions } = lineage
        const partitioner = this.#given(lineage.partitioner, partitions, lineage.label)
        return this.#nodes.add({ op: 'kept', partitions, ...partitioner }, lineage, fingerprint)
      }
      case 'steps': {
        const steps = lineage.steps.map(step => this.#functions.ofStep(step, lineage.label))
        return this.#steps(this.#ids.get(lineage.parent)!, steps, lineage.keepsPartitioner, lineage)
      }
      case 'union': {
        const parents = lineage.parents.map(parent => this.#ids.get(parent)!)
        const [common, ...others] = parents.map(parent => this.#nodes.all[parent]!.partitioner)
        if (
          common !== undefined &&
          others.length > 0 &&
          others.every(each => samePartitioner(each, common))
        ) {
          const { partitions } = common
          const fn = this.#functions.take(builtin('oneAfterOther'), lineage.label)
          return this.#nodes.add({ op: 'zip', parents, fn, partitions, partitioner: common }, lineage)
        }
        const partitions = parents.reduce((sum, parent) => sum + this.#nodes.all[parent]!.partitions, 0)
        return this.#nodes.add({ op: 'union', parents, partitions }, lineage)
      }
      case 'combine':
        return this.#combine(lineage)
      case 'cogroup': {
        const parents = lineage.parents.map(parent => this.#ids.get(parent)!)
        const by = await this.#partitioner(lineage.by, parents, lineage)
        return this.#cogroup(parents, by, lineage)
      }
      case 'coalesce': {
        const parent = this.#ids.get(lineage.parent)!
        const partitions = Math.min(lineage.partitions, this.#nodes.all[parent]!.partitions)
        return this.#nodes.add({ op: 'coalesce', parent, partitions }, lineage)
      }
      case 'zip':
        return this.#zip(lineage)
      case 'cartesian': {
        const parents = lineage.parents.map(parent => this.#ids.get(parent)!)
        const partitions = parents.reduce(
          (product, parent) => product * this.#nodes.all[parent]!.partitions,
          1,
        )
        return this.#nodes.add({ op: 'cartesian', parents, partitions }, lineage)
      }
      case 'fragment': {
        const { fragment, partitions } = lineage
        const parents = lineage.parents.map(parent => this.#ids.get(parent)!)
        return this.#nodes.add({ op: 'fragment', parents, fragment, partitions }, lineage)
      }
      case 'prune': {
        const kept = [...lineage.kept]
        const parent = this.#ids.get(lineage.parent)!
        return this.#nodes.add({ op: 'prune', parent, kept, partitions: kept.length }, lineage)
      }
      case 'deferred': {
        const made = await this.#made(lineage)
        for (const part of ancestry(made)) if (!this.#ids.has(part)) await this.add(part)
        return this.#ids.get(made)!
      }
    }
  }

  /** Of two actions that make it at the same time, both go on with what the first has made. */
  async #made(lineage: Lineage & { op: 'deferred' }): Promise<Lineage> {
    const { marks, make } = lineage
    if (marks.made !== undefined) return marks.made
    const probe = this.#probe(lineage)
    const made = await make(probe)
    return probe.runsJobs ? (marks.made ??= made) : made
  }

  #probe(lineage: Lineage): Probe {
    const nodeOf = (parent: Lineage): PlanNode => this.#nodes.all[this.#ids.get(parent)!]!
    const runsJobs = this.#options.sample !== false
    return {
      runsJobs,
      options: this.#options,
      partitions: parent => nodeOf(parent).partitions,
      partitioner: parent => nodeOf(parent).partitioner,
      run: async (parent, action, what, only) => {
        const rows: unknown[][] = Array.from({ length: nodeOf(parent).partitions }, () => [])
        if (!runsJobs || rows.length === 0 || only?.length === 0) return rows
        const sealed = this.#sealed(this.#ids.get(parent)!, this.#functions.ofAction(action, lineage.label))
        const plan = only === undefined ? sealed : { ...sealed, only: [...only] }
        const { signal, labels } = this.#options
        const name = `${lineage.label}: ${what}`
        const run = { name, signal, ordered: false, isHelper: true, ...(labels && { labels }) }
        for await (const each of partials(this.#environment.runner, plan, run))
          rows[each.partition] = each.rows
        return rows
      },
    }
  }

  #zip(lineage: Lineage & { op: 'zip' }): NodeId {
    const parents = lineage.parents.map(parent => this.#ids.get(parent)!)
    const counts = parents.map(parent => this.#nodes.all[parent]!.partitions)
    if (new Set(counts).size > 1) {
      throw invalid(
        `${lineage.label}() needs as many partitions of each RDD, not ${counts.join(' and ')}; ` +
          `repartition or coalesce one of them, or use zipByIndex()`,
      )
    }
    const fn = this.#functions.take(lineage.fn, lineage.label)
    return this.#nodes.add({ op: 'zip', parents, fn, partitions: counts[0]! }, lineage)
  }

  async #combine(lineage: Lineage & { op: 'combine' }): Promise<NodeId> {
    const parent = this.#ids.get(lineage.parent)!
    const combine = this.#functions.ofCombine(lineage.combine, lineage.label)
    const by = await this.#partitioner(lineage.by, [parent], lineage)
    if (!samePartitioner(this.#nodes.all[parent]!.partitioner, by))
      return this.#shuffle(parent, by, combine, lineage)
    if (combine.kind === 'none') return this.#steps(parent, [], true, lineage)
    const grouped = this.#cogroup([parent], by, lineage)
    return this.#steps(grouped, [{ op: 'map', fn: onGroupedValues(combine) }], true, lineage)
  }

  #cogroup(parents: readonly NodeId[], by: PartitionerSpec, lineage: Lineage): NodeId {
    const together = parents.map(parent =>
      samePartitioner(this.#nodes.all[parent]!.partitioner, by)
        ? parent
        : this.#shuffle(parent, by, { kind: 'none' }, lineage),
    )
    return this.#nodes.add(
      { op: 'cogroup', parents: together, partitions: by.partitions, partitioner: by },
      lineage,
    )
  }

  #shuffle(parent: NodeId, by: PartitionerSpec, combine: CombineSpec, lineage: Lineage): NodeId {
    return this.#nodes.add(
      { op: 'shuffle', parent, by, combine, partitions: by.partitions, partitioner: by },
      lineage,
    )
  }

  #steps(parent: NodeId, steps: Step[], keepsPartitioner: boolean, lineage: Lineage): NodeId {
    const { partitions, partitioner } = this.#nodes.all[parent]!
    const kept = keepsPartitioner && partitioner !== undefined ? { partitioner } : {}
    return this.#nodes.add({ op: 'steps', parent, steps, partitions, ...kept }, lineage)
  }

  async #partitioner(
    wanted: Partitioning,
    parents: readonly NodeId[],
    lineage: Lineage,
  ): Promise<PartitionerSpec> {
    const nodes = parents.map(parent => this.#nodes.all[parent]!)
    const partitions = wantedPartitions(wanted, nodes)
    switch (wanted.kind) {
      case 'default': {
        const reusable = wanted.partitions === undefined ? reusablePartitioner(nodes) : undefined
        return reusable ?? { kind: 'hash', partitions }
      }
      case 'custom':
        return { kind: 'custom', partitions, fn: this.#functions.take(wanted.fn, lineage.label) }
      case 'given':
        return wanted.partitioner
      case 'range': {
        const bounds = await this.#bounds(parents[0]!, partitions, lineage)
        return { kind: 'range', partitions, bounds, ascending: wanted.ascending }
      }
    }
  }

  async #bounds(parent: NodeId, partitions: number, lineage: Lineage): Promise<Uint8Array> {
    if (lineage.marks.bounds !== undefined) return lineage.marks.bounds
    if (this.#options.sample === false) return new Uint8Array()
    const bounds = await sampleBounds(
      action => this.#sealed(parent, action),
      { partitions, inputs: this.#nodes.all[parent]!.partitions },
      this.#environment.runner,
      {
        name: `${lineage.label}: sampling`,
        isHelper: true,
        signal: this.#options.signal,
        ...(this.#options.labels && { labels: this.#options.labels }),
      },
    )
    lineage.marks.bounds ??= bounds
    return lineage.marks.bounds
  }

  /** None when the partitions are not those that were partitioned. */
  #given(
    given: GivenPartitioner | undefined,
    partitions: number,
    operator: string,
  ): { partitioner?: PartitionerSpec } {
    if (given?.partitions !== partitions) return {}
    return {
      partitioner:
        given.kind === 'custom' ? { ...given, fn: this.#functions.take(given.fn, operator) } : given,
    }
  }
}

/** [key, [values]] → [key, combined]: what the reduce side of a shuffle would have done. */
function onGroupedValues(combine: Exclude<CombineSpec, { kind: 'none' }>): FunctionRef {
  switch (combine.kind) {
    case 'group':
      return { kind: 'builtin', name: 'groupedValues' }
    case 'reduce':
      return { kind: 'builtin', name: 'reduceGrouped', fns: [combine.fn] }
    case 'aggregate':
      return { kind: 'builtin', name: 'aggregateGrouped', fns: [combine.create, combine.mergeValue] }
  }
}

function splitBytes({ start, end }: TextSplit): number {
  return end - start
}
