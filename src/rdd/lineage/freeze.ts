import type { AbortOptions } from '../../base/time/deadline.ts'
import { hasCode, toWire } from '../../base/errors.ts'
import { JOBS } from '../config.ts'
import type { ClassRegistry } from '../plan/class-registry.ts'
import { checkLostClasses } from '../plan/graph/lost-classes.ts'
import { partsOf } from '../plan/inputs/file-layout.ts'
import type { FileResolver, JobLabels, JobRunner } from '../plan/ports/job-runner.ts'
import { checkPartitions } from '../plan/graph/partition-limit.ts'
import type { Action, CombineSpec, FunctionRef, PartitionerSpec, Plan, Step } from '../plan/plan.ts'
import { beginQuery } from '../plan/traces/query-trace.ts'
import { invalid } from './arguments.ts'
import { assemblePlan, reachedClasses, type AssemblyOptions } from './assemble-plan.ts'
import {
  callsWhenRead,
  dataFingerprint,
  frozenNode,
  isReadOnce,
  type Draft,
  type FrozenNode,
  type Snapshot,
} from './frozen-node.ts'
import {
  ancestry,
  builtin,
  functionsOf,
  parentsOf,
  type GivenPartitioner,
  type Lineage,
  type LineageAction,
  type Marks,
  type Partitioning,
  type Probe,
} from './lineage.ts'
import type { CaptureEnvironment } from './operand.ts'
import { reusablePartitioner, samePartitioner, wantedPartitions } from './partitioner.ts'
import { PlanFunctions } from './plan-functions.ts'
import { sampleBounds } from './range-bounds.ts'
import { partials } from './requester.ts'
import { dropUntried } from './snapshots.ts'
import { jsonInFolders, pathFields, resolvedFiles, resolvedSplits } from './source-files.ts'
import { StoredCopies } from './stored-copies.ts'

/** What freezing needs of the context that a lineage belongs to. */
export interface FreezeEnvironment extends CaptureEnvironment {
  files: FileResolver
  /** Runs the jobs that an operator needs first. */
  runner: JobRunner
  classes: ClassRegistry
}

export interface FreezeOptions extends AbortOptions, AssemblyOptions, Pick<Probe['options'], 'mergesSchema'> {
  /** Run the sampling jobs that sorts need; false leaves their bounds empty, good enough to explain. @default true */
  sample?: boolean
  /** Does not apply to helper jobs. @default none */
  taskTimeoutMs?: number | undefined
  /** The action's labels, for its helper jobs. @default those set when they run */
  labels?: JobLabels
}

/**
 * *Freezing* turns a lineage, which refers to live functions and changeable files, into a plan of plain data. Every
 * action calls this before its job. It resolves files, samples sort bounds, elides shuffles of co-partitioned inputs,
 * and captures each function once. Persisted RDDs stay as their first action froze them.
 * @throws the errors of file resolution, closure capture (CLOSURE_REFUSED) and sampling jobs.
 */
export async function freeze(
  target: Lineage,
  action: LineageAction,
  environment: FreezeEnvironment,
  options: FreezeOptions = {},
): Promise<Plan> {
  const { taskTimeoutMs = 1 } = options
  if (!Number.isSafeInteger(taskTimeoutMs) || taskTimeoutMs < 1 || taskTimeoutMs > JOBS.taskTimeoutMaxMs) {
    throw invalid(`taskTimeoutMs is a whole number from 1 to ${JOBS.taskTimeoutMaxMs}, not ${taskTimeoutMs}`)
  }
  const freezer = new Freezer(environment, options)
  try {
    const plan = freezer.plan(await freezer.add(target, action), action, target.label)
    return options.taskTimeoutMs === undefined ? plan : { ...plan, taskTimeoutMs }
  } catch (error) {
    dropUntried(freezer.snapshots)
    const { labels, signal } = options
    // The failure of one step need not end its query.
    if (labels?.query !== undefined && labels.query.signal === signal) {
      const isCancelled =
        signal?.aborted === true || hasCode(error, 'CANCELLED') || hasCode(error, 'JOB_CANCELLED')
      environment.runner.endQuery?.(labels.query, toWire(error).message, !isCancelled)
    }
    throw error
  }
}

/** Lets the persisted descendants of a persisted RDD read the checkpoint that it has just got. */
export async function redirectToCheckpoint(
  node: FrozenNode,
  checkpoint: Lineage,
  environment: FreezeEnvironment,
): Promise<void> {
  node.checkpoint = { ...(await new Freezer(environment, {}).add(checkpoint)), serial: node.serial }
}

/** Turns lineages into frozen nodes, in topological order. */
class Freezer {
  /** The snapshots that it took of persisted RDDs. */
  readonly snapshots = new Map<Snapshot, Marks>()
  readonly #environment: FreezeEnvironment
  readonly #options: FreezeOptions
  readonly #functions: PlanFunctions
  readonly #copies: StoredCopies
  readonly #nodes = new Map<Lineage, FrozenNode>()
  /** The query whose rows the action collects, if it does not also cache them. */
  #collected: Lineage | undefined

  constructor(environment: FreezeEnvironment, options: FreezeOptions) {
    this.#environment = environment
    this.#options = options
    this.#functions = new PlanFunctions(environment)
    this.#copies = new StoredCopies(options)
  }

  /** Freezes a lineage with its ancestors. It captures all functions before it waits for anything. */
  async add(target: Lineage, action?: LineageAction): Promise<FrozenNode> {
    const isQuery = target.op === 'deferred' && target.sql !== undefined
    if (isQuery && action?.kind === 'collect' && target.marks.level === undefined) this.#collected = target
    const all = ancestry(target, lineage => {
      const { snapshot } = lineage.marks
      if (snapshot !== undefined) this.#nodes.set(lineage, snapshot.node)
      return this.#nodes.has(lineage) ? [] : parentsOf(lineage)
    })
    const lineages = all.filter(lineage => !this.#nodes.has(lineage))
    const computed = lineages.filter(({ marks }) => marks.checkpoint === undefined)
    this.#functions.captureAll([
      ...computed.flatMap(lineage => functionsOf(lineage).map(fn => [fn, lineage.label] as const)),
      ...(action !== undefined && 'fn' in action ? [[action.fn, target.label] as const] : []),
    ])
    const copyIfShared = this.#copies.forReadersOf(target, action, fn => this.#functions.capturesObjects(fn))
    for (const lineage of all) {
      this.#options.signal?.throwIfAborted()
      if (!this.#nodes.has(lineage)) this.#register(lineage, await this.#freeze(lineage))
      const node = this.#nodeOf(lineage)
      if (isReadOnce(node)) this.#nodes.set(lineage, copyIfShared(lineage, node))
    }
    return this.#nodeOf(target)
  }

  #register(lineage: Lineage, node: FrozenNode): void {
    const { marks } = lineage
    this.#checkPartitions(node, node.draft.partitions)
    node.owners.add(marks)
    if (marks.level !== undefined && marks.snapshot === undefined && this.#options.sample !== false) {
      marks.snapshot = { node, state: 'untried' }
      this.snapshots.set(marks.snapshot, marks)
    }
    // A concurrent action may have taken the snapshot first.
    this.#nodes.set(lineage, marks.snapshot?.node ?? node)
  }

  /** There may be more than this process could list, so the leader's check comes too late. */
  #checkPartitions({ label, at }: { label: string; at?: string | undefined }, partitions: number): void {
    if (this.#options.sample !== false) checkPartitions({ label, at, partitions }, JOBS.partitionsMax)
  }

  /** A plan that ends with this node. */
  plan(root: FrozenNode, action: LineageAction, operator: string): Plan {
    return this.#assembled(root, this.#functions.ofAction(action, operator))
  }

  #assembled(root: FrozenNode, action: Action): Plan {
    const { classes, capture } = this.#environment
    const plan = assemblePlan(root, action, classes, this.#options, () => this.#functions.modulesOfClasses())
    for (const [{ marks }, { fingerprint }] of this.#nodes) {
      const { lostClasses = [] } = marks
      const id = lostClasses.length > 0 ? plan.nodes.findIndex(node => node.fingerprint === fingerprint) : -1
      if (id >= 0) checkLostClasses(plan, id, lostClasses)
    }
    const reached = reachedClasses(plan)
    classes.checkUnchanged(reached.difference(this.#functions.classIds), capture)
    if (root.label === 'saveAsObjectFile') for (const id of reached) classes.saved.add(id)
    return plan
  }

  #nodeOf(lineage: Lineage): FrozenNode {
    return this.#nodes.get(lineage)!
  }

  async #freeze(lineage: Lineage): Promise<FrozenNode> {
    const saved = lineage.marks.checkpoint?.lineage
    // A checkpoint made during this freeze has no node, so the RDD is computed once more.
    if (saved !== undefined && this.#nodes.has(saved)) return this.#nodeOf(saved)
    switch (lineage.op) {
      case 'parallelize':
        return frozenNode(
          { op: 'parallelize', slices: lineage.slices, partitions: lineage.slices.length },
          [],
          lineage,
        )
      case 'range': {
        const { start, step, count, partitions } = lineage
        return frozenNode({ op: 'range', start, step, count, partitions }, [], lineage)
      }
      case 'textFile': {
        const { paths, encoding, strict, tolerance } = lineage
        const splits = await resolvedSplits(lineage, this.#environment, this.#options)
        const json = jsonInFolders(lineage) ?? lineage.json
        return frozenNode(
          {
            op: 'textFile',
            ...pathFields(paths),
            splits,
            partitions: splits.length,
            ...(encoding !== undefined && { encoding }),
            ...(strict !== undefined && { strict }),
            ...(tolerance && { tolerance }),
            ...(json && { json }),
          },
          [],
          lineage,
        )
      }
      case 'files': {
        const { paths, layout, tolerance, marks } = lineage
        const found = await resolvedFiles(lineage, this.#environment, this.#options)
        const parts = partsOf(found, layout)
        const files = found.map(({ path, fileId, blocks }) => ({ path, fileId, blocks }))
        const read = this.#functions.take(marks.read ?? lineage.read, lineage.label)
        const partitioner = this.#given(lineage.partitioner, parts.length, lineage.label)
        return frozenNode(
          {
            op: 'files',
            ...pathFields(paths),
            files,
            parts,
            read,
            ...(marks.table && { table: marks.table }),
            partitions: parts.length,
            ...partitioner,
            ...(tolerance && { tolerance }),
          },
          [],
          lineage,
        )
      }
      case 'kept': {
        const { fingerprint, partitions, checksums } = lineage
        const partitioner = this.#given(lineage.partitioner, partitions, lineage.label)
        return frozenNode({ op: 'kept', partitions, checksums, ...partitioner }, [], lineage, fingerprint)
      }
      case 'steps': {
        const isParsed = lineage.isParser === true && jsonInFolders(lineage.parent) !== undefined
        const steps = isParsed ? [] : lineage.steps.map(step => this.#functions.ofStep(step, lineage.label))
        return this.#steps(this.#nodeOf(lineage.parent), steps, lineage.keepsPartitioner, lineage)
      }
      case 'resources': {
        const parent = this.#nodeOf(lineage.parent)
        const { partitions, partitioner } = parent.draft
        const { resources } = lineage
        const kept = partitioner === undefined ? {} : { partitioner }
        return frozenNode({ op: 'steps', steps: [], resources, partitions, ...kept }, [parent], lineage)
      }
      case 'union': {
        const parents = lineage.parents.map(parent => this.#nodeOf(parent))
        const [common, ...others] = parents.map(parent => parent.draft.partitioner)
        if (
          common !== undefined &&
          others.length > 0 &&
          others.every(each => samePartitioner(each, common))
        ) {
          const { partitions } = common
          const fn = this.#functions.take(builtin('oneAfterOther'), lineage.label)
          return frozenNode({ op: 'zip', fn, partitions, partitioner: common }, parents, lineage)
        }
        const partitions = parents.reduce((sum, parent) => sum + parent.draft.partitions, 0)
        return frozenNode({ op: 'union', partitions }, parents, lineage)
      }
      case 'combine':
        return this.#combine(lineage)
      case 'cogroup': {
        const parents = lineage.parents.map(parent => this.#nodeOf(parent))
        const by = await this.#partitioner(lineage.by, parents, lineage)
        return this.#cogroup(parents, by, lineage)
      }
      case 'coalesce': {
        const parent = this.#nodeOf(lineage.parent)
        const partitions = Math.min(lineage.partitions, parent.draft.partitions)
        return frozenNode({ op: 'coalesce', partitions }, [parent], lineage)
      }
      case 'zip':
        return this.#zip(lineage)
      case 'cartesian': {
        const parents = lineage.parents.map(parent => this.#nodeOf(parent))
        const partitions = parents.reduce((product, parent) => product * parent.draft.partitions, 1)
        return frozenNode({ op: 'cartesian', partitions }, parents, lineage)
      }
      case 'fragment': {
        const { fragment, partitions, step, attempt } = lineage
        const query = this.#options.labels?.query
        if (step !== undefined) query?.add(step)
        const parents = lineage.parents.map(parent => this.#nodeOf(parent))
        const node = frozenNode({ op: 'fragment', fragment, partitions }, parents, lineage)
        if (attempt !== undefined) query?.attempts.set(node.fingerprint, attempt)
        return node
      }
      case 'prune': {
        const kept = [...lineage.kept]
        const parent = this.#nodeOf(lineage.parent)
        return frozenNode({ op: 'prune', kept, partitions: kept.length }, [parent], lineage)
      }
      case 'deferred':
        // The last job of a detached action is listed by itself.
        if (lineage.sql !== undefined)
          beginQuery(this.#options, lineage.sql, this.#options.withValues !== true)
        return await this.add(await this.#expand(lineage))
    }
  }

  /** Expands a deferred operator. If two actions do so concurrently, the first result wins. */
  async #expand(lineage: Lineage & { op: 'deferred' }): Promise<Lineage> {
    const { marks, make } = lineage
    // The expansion is valid only while the parents' functions capture the same values.
    const fingerprints = lineage.parents.map(parent => dataFingerprint(this.#nodeOf(parent)))
    const parents = [lineage.generation?.(), lineage === this.#collected, ...fingerprints].join()
    const known = (): Lineage | undefined =>
      marks.made?.parents === parents ? marks.made.lineage : undefined
    const probe = this.#probe(lineage)
    const made = known() ?? (await make(probe))
    const isLasting = lineage.parents.length === 0 || !this.#copies.hasRandomRows
    if (probe.runsJobs && isLasting) marks.made = { lineage: known() ?? made, parents }
    return known() ?? made
  }

  #probe(lineage: Lineage): Probe {
    const nodeOf = (parent: Lineage): Draft => this.#nodeOf(parent).draft
    const runsJobs = this.#options.sample !== false
    return {
      runsJobs,
      isForCaller: lineage === this.#collected,
      options: this.#options,
      partitions: parent => nodeOf(parent).partitions,
      partitioner: parent => nodeOf(parent).partitioner,
      run: async (parent, action, what, only) => {
        const rows: unknown[][] = Array.from({ length: nodeOf(parent).partitions }, () => [])
        if (!runsJobs || rows.length === 0 || only?.length === 0) return rows
        const use = this.#copies.useOf(parent)
        this.#nodes.set(parent, this.#copies.of(this.#nodeOf(parent), { use }))
        const sealed = this.plan(this.#nodeOf(parent), action, lineage.label)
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

  #zip(lineage: Lineage & { op: 'zip' }): FrozenNode {
    const parents = lineage.parents.map(parent => this.#nodeOf(parent))
    const counts = parents.map(parent => parent.draft.partitions)
    if (new Set(counts).size > 1) {
      throw invalid(
        `${lineage.label}() needs as many partitions of each RDD, not ${counts.join(' and ')}; ` +
          `repartition or coalesce one of them, or use zipByIndex()`,
      )
    }
    const fn = this.#functions.take(lineage.fn, lineage.label)
    return frozenNode({ op: 'zip', fn, partitions: counts[0]! }, parents, lineage)
  }

  async #combine(lineage: Lineage & { op: 'combine' }): Promise<FrozenNode> {
    const given = this.#nodeOf(lineage.parent)
    const isSampled =
      lineage.by.kind === 'range' &&
      lineage.marks.bounds === undefined &&
      wantedPartitions(lineage.by, [given.draft]) > 1
    // Bounds from other random rows are as good.
    const parent = isSampled && callsWhenRead(given) ? this.#copies.of(given, { use: undefined }) : given
    const combine = this.#functions.ofCombine(lineage.combine, lineage.label)
    const by = await this.#partitioner(lineage.by, [parent], lineage)
    if (!samePartitioner(parent.draft.partitioner, by)) return this.#shuffle(parent, by, combine, lineage)
    if (combine.kind === 'none') return this.#steps(parent, [], true, lineage)
    const grouped = this.#cogroup([parent], by, lineage)
    return this.#steps(grouped, [{ op: 'map', fn: onGroupedValues(combine) }], true, lineage)
  }

  #cogroup(parents: readonly FrozenNode[], by: PartitionerSpec, lineage: Lineage): FrozenNode {
    const together = parents.map(parent =>
      samePartitioner(parent.draft.partitioner, by)
        ? parent
        : this.#shuffle(parent, by, { kind: 'none' }, lineage),
    )
    return frozenNode({ op: 'cogroup', partitions: by.partitions, partitioner: by }, together, lineage)
  }

  #shuffle(parent: FrozenNode, by: PartitionerSpec, combine: CombineSpec, lineage: Lineage): FrozenNode {
    return frozenNode(
      { op: 'shuffle', by, combine, partitions: by.partitions, partitioner: by },
      [parent],
      lineage,
    )
  }

  #steps(parent: FrozenNode, steps: Step[], keepsPartitioner: boolean, lineage: Lineage): FrozenNode {
    const { partitions, partitioner } = parent.draft
    const kept = keepsPartitioner && partitioner !== undefined ? { partitioner } : {}
    return frozenNode({ op: 'steps', steps, partitions, ...kept }, [parent], lineage)
  }

  async #partitioner(
    wanted: Partitioning,
    parents: readonly FrozenNode[],
    lineage: Lineage,
  ): Promise<PartitionerSpec> {
    const nodes = parents.map(parent => parent.draft)
    const partitions = wantedPartitions(wanted, nodes)
    this.#checkPartitions(lineage, partitions)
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

  async #bounds(parent: FrozenNode, partitions: number, lineage: Lineage): Promise<Uint8Array> {
    if (lineage.marks.bounds !== undefined) return lineage.marks.bounds
    if (this.#options.sample === false) return new Uint8Array()
    const bounds = await sampleBounds(
      action => this.#assembled(parent, action),
      { partitions, inputs: parent.draft.partitions },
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

  /** Drops the partitioner if the partition count has changed. */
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
