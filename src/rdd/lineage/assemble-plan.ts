import {
  distinctDependencies,
  mergeModules,
  registeredClassesOf,
  type ClosureLinks,
  type SharedHandle,
} from '../../closure/index.ts'
import type { ClassRegistry } from '../plan/class-registry.ts'
import { encodeModules } from '../plan/modules-codec.ts'
import { omittedParent } from '../plan/graph/omitted-lineage.ts'
import { closureRefs } from '../plan/graph/plan-graph.ts'
import type { Action, ClosureRef, Plan, PlanNode } from '../plan/plan.ts'
import { planStages } from '../plan/planner.ts'
import { cacheLevelOf, strongerLevel } from '../plan/storage-level.ts'
import { Accumulator } from '../shared/accumulator.ts'
import { Broadcast } from '../shared/broadcast.ts'
import {
  FrozenClosure,
  withClosures,
  type FrozenNode,
  type GroupModules,
  type RddMarks,
  type Snapshot,
} from './frozen-node.ts'
import { dependsOn } from './snapshots.ts'

export interface AssemblyOptions {
  /** Embeds broadcast values, for a plan that outlives its requester. @default false: they belong to the session */
  withValues?: boolean
  /** Omits the long lineages of written shuffles. The caller must not change the plan's nodes. @default false */
  omitsLineage?: boolean
}

interface Origin {
  frozen: readonly FrozenNode[]
  closures: readonly FrozenClosure[]
  classes: ReadonlySet<string>
  /** Assembles the plan again, and omits nothing. */
  whole(): Plan
}

/** A shorter lineage costs too little to risk a second job for it. */
const OMITTED_DEPTH_MIN = 32

/** A plan and its copies hold their nodes, or a stored result could be collected as garbage while a job reads it. */
const origins = new WeakMap<Plan['closures'], Origin>()
/** The statistics of each Delta table, by the `files` of its plan node, which copies of the node share. */
export const fileStatistics = new WeakMap<object, RddMarks['statistics']>()

/**
 * The last step of `freeze`: numbers `root`, its ancestors and their closures, and returns them as a plan. Nodes with
 * equal fingerprints are merged into one, and parents come before their children.
 * @param modulesOfClasses Asked for a plan without closures, which otherwise bring the modules of the registered classes.
 */
export function assemblePlan(
  root: FrozenNode,
  action: Action,
  registry: ClassRegistry,
  { withValues = false, omitsLineage = false }: AssemblyOptions,
  modulesOfClasses: () => GroupModules | undefined,
): Plan {
  const closures = new PlanClosures()
  const untried = new Map<Snapshot, RddMarks>()
  const ids = new Map<string, number>()
  const nodes: PlanNode[] = []
  const written = omitsLineage ? nearestWritten(root) : new Set<string>()
  const frozen = ancestors(root, node => written.has(node.fingerprint))
  for (const [fingerprint, twins] of Map.groupBy(frozen, node => node.fingerprint)) {
    const { draft, parents: frozenParents, label, at } = twins[0]!
    const parents = frozenParents.map(parent =>
      written.has(fingerprint)
        ? nodes.push(omittedParent({ fingerprint }, parent.draft.partitions)) - 1
        : ids.get((parent.checkpoint ?? parent).fingerprint),
    )
    const node = {
      ...closures.numbered(
        draft,
        twins.map(twin => twin.draft),
      ),
      ...(ONE_PARENT.has(draft.op) ? { parent: parents[0] } : SOURCES.has(draft.op) ? {} : { parents }),
      fingerprint,
      cached: draft.op === 'kept',
      label,
      ...(at !== undefined && { at }),
    } as PlanNode
    for (const twin of twins) for (const marks of twin.owners) mark(node, twin, marks, untried)
    ids.set(fingerprint, nodes.push(node) - 1)
  }
  const numbered = closures.numbered(action, [action])
  const groups =
    closures.used.size === 0 ? [modulesOfClasses()] : [...closures.used].map(each => each.modules)
  const modules = [...new Set(groups)].filter(group => group !== undefined)
  const users = [...closures.used, ...modules]
  const needed = distinctDependencies(users.flatMap(each => each.packages).concat(registry.packages))
  const reached = registry.hasFound ? classesBehind(root, action) : new Set<string>()
  const classes = registry.sentWith([...reached, ...modules.flatMap(group => group.classes)])
  const plan: Plan = {
    // Peers run versions 2 and 3 alike. Only stored plans have 3.
    version: 2,
    nodes,
    closures: closures.distinct.map(({ bytes }) => bytes),
    action: numbered,
    ...(classes.length > 0 && { classes }),
    ...(needed.length > 0 && { packages: needed }),
    ...(modules.length > 0 && { modules: programModules(modules, closures) }),
    ...sharedBy(users, withValues),
  }
  dependsOn(plan, untried)
  const whole = (): Plan => assemblePlan(root, action, registry, { withValues }, modulesOfClasses)
  origins.set(plan.closures, { frozen, closures: closures.distinct, classes: reached, whole })
  return plan
}

/** The ids of the classes that a plan's sources, functions and broadcasts use. Empty if its context has found none. */
export function reachedClasses(plan: Plan): ReadonlySet<string> {
  return origins.get(plan.closures)!.classes
}

/** Includes omitted lineage, whose shuffles may hold instances. */
function classesBehind(root: FrozenNode, action: Action): Set<string> {
  const nodes = ancestors(root, () => false)
  const closures = closureRefs([action, nodes.map(({ draft }) => draft)]).filter(
    ref => ref instanceof FrozenClosure,
  )
  return new Set([
    ...nodes.flatMap(({ classes = [] }) => [...classes]),
    ...closures.flatMap(({ bytes, zeroClasses }) => [...registeredClassesOf(bytes), ...zeroClasses]),
    ...closures.flatMap(({ handles }) =>
      handles.flatMap(each => (each instanceof Broadcast ? Broadcast.classesOf(each) : [])),
    ),
  ])
}

/** The same job as a plan that omits lineage, with that lineage. */
export function withWholeLineage(plan: Plan): Plan {
  const whole = origins.get(plan.closures)!.whole()
  // Closures have other ids now. An action without any may have been changed, as `take` does in each round.
  return { ...plan, ...whole, action: closureRefs(plan.action).length > 0 ? whole.action : plan.action }
}

/**
 * Lets later plans omit the lineage behind the shuffles of a job that has succeeded. Only the nodes that a persisted RDD
 * retains are part of a later plan. A shuffle that the optimizer has changed has another fingerprint, and is not marked.
 */
export function markWritten(plan: Plan): void {
  const frozen = origins.get(plan.closures)?.frozen ?? []
  const shuffles = frozen.filter(mayOmitLineage)
  if (shuffles.length === 0) return
  const written = new Set(
    planStages(plan).flatMap(({ sink }) =>
      sink.kind === 'shuffle' ? plan.nodes[sink.node]!.fingerprint : [],
    ),
  )
  for (const node of shuffles) if (written.has(node.fingerprint)) node.isWritten = true
}

/** Each action warns of the records that its sources have dropped, and enforces `maxErrors`, so those must stay in its plan. */
function mayOmitLineage({ draft, depth, mayDropRecords }: FrozenNode): boolean {
  return draft.op === 'shuffle' && depth >= OMITTED_DEPTH_MIN && !mayDropRecords
}

/** The fingerprints of the first written shuffles on the paths from `root` to its sources. */
function nearestWritten(root: FrozenNode): Set<string> {
  const isWritten = (node: FrozenNode): boolean => node.isWritten === true
  return new Set(ancestors(root, isWritten).flatMap(node => (isWritten(node) ? node.fingerprint : [])))
}

/** The marks of the RDDs that each node of a plan computes. They are reachable for as long as those RDDs are. */
export function ownersByFingerprint(plan: Plan): Map<string, RddMarks[]> {
  const found = new Map<string, RddMarks[]>()
  for (const { fingerprint, owners } of origins.get(plan.closures)?.frozen ?? [])
    found.getOrInsertComputed(fingerprint, () => []).push(...owners)
  return found
}

/** Whether the program has chosen the number of a node's partitions. */
export function isPartitionCountNamed(plan: Plan, { fingerprint }: PlanNode): boolean {
  const frozen = origins.get(plan.closures)?.frozen ?? []
  return frozen.some(node => node.fingerprint === fingerprint && node.isPartitionCountNamed)
}

/** The nodes of one of the plan's closures that are declared pure. */
export function pureNodesOf(plan: Plan, closureId: number): readonly number[] {
  return origins.get(plan.closures)?.closures[closureId]?.pureNodes ?? []
}

const ONE_PARENT: ReadonlySet<PlanNode['op']> = new Set(['steps', 'shuffle', 'coalesce', 'prune'])
const SOURCES: ReadonlySet<PlanNode['op']> = new Set(['parallelize', 'range', 'textFile', 'files', 'kept'])

/** Parents first, `root` last. @param isLast Whether to leave out the parents of a node. */
function ancestors(root: FrozenNode, isLast: (node: FrozenNode) => boolean): FrozenNode[] {
  const found = new Set([root])
  for (const node of found)
    if (!isLast(node)) for (const parent of node.parents) found.add(parent.checkpoint ?? parent)
  return [...found].sort((a, b) => a.serial - b.serial)
}

/** Applies the RDD's current name and storage level to a node. */
function mark(node: PlanNode, frozen: FrozenNode, marks: RddMarks, untried: Map<Snapshot, RddMarks>): void {
  const { name, level, snapshot } = marks
  if (name !== undefined) node.name ??= name
  if (node.op === 'files' && marks.statistics) fileStatistics.set(node.files, marks.statistics)
  // The RDD may have been persisted again, with other captured values, since a descendant took this node.
  if (level === undefined || (snapshot !== undefined && snapshot.node.fingerprint !== frozen.fingerprint))
    return
  node.level = node.level === undefined ? cacheLevelOf(level) : strongerLevel(node.level, cacheLevelOf(level))
  node.cached = true
  marks.cachedAs.add(node.fingerprint)
  if (snapshot?.state === 'untried') untried.set(snapshot, marks)
}

/** Deduplicates the closures of a plan, and maps the sharing keys of all groups to plan-wide numbers. */
class PlanClosures {
  /** By id. */
  readonly distinct: FrozenClosure[] = []
  readonly used = new Set<FrozenClosure>()
  readonly refs = new Map<ClosureRef, FrozenClosure>()
  readonly #ids = new Map<string, number>()
  readonly #keys = new Map<symbol, Map<number, number>>()
  #keyCount = 0

  /**
   * Copies a part of the plan, and replaces each closure by a reference to it.
   * @param twins The same part as several actions froze it. Its functions share with those of each of these actions.
   */
  numbered<Part>(part: Part, twins: readonly Part[]): Part {
    const refs = twins.map(closureRefs)
    let next = 0
    return withClosures(part, closure => {
      const place = next++
      return this.#ref(
        closure,
        new Set(refs.map(each => each[place]).filter(ref => ref instanceof FrozenClosure)),
      )
    }) as Part
  }

  #ref(closure: FrozenClosure, copies: ReadonlySet<FrozenClosure>): ClosureRef {
    const id = this.#ids.get(closure.hash) ?? this.distinct.push(closure) - 1
    this.#ids.set(closure.hash, id)
    const links: ClosureLinks = { objects: [], variables: [] }
    for (const copy of copies) {
      this.used.add(copy)
      const { group, shares } = copy
      for (const [node, key] of shares?.objects ?? []) links.objects.push([node, this.#key(group, key)])
      for (const [node, capture, key] of shares?.variables ?? [])
        links.variables.push([node, capture, this.#key(group, key)])
    }
    const isLinked = links.objects.length + links.variables.length > 0
    const ref: ClosureRef = { kind: 'closure', id, ...(isLinked && { links }) }
    this.refs.set(ref, closure)
    return ref
  }

  #key(group: symbol, key: number): number {
    const keys = this.#keys.getOrInsertComputed(group, () => new Map())
    return keys.getOrInsertComputed(key, () => this.#keyCount++)
  }
}

/** A job has one value of each variable, the latest. So this also marks the functions that were captured with another. */
function programModules(
  groups: readonly GroupModules[],
  { refs }: PlanClosures,
): NonNullable<Plan['modules']> {
  const { workers, changed } = mergeModules(groups.toSorted((a, b) => a.serial - b.serial))
  for (const { name, url, closure: latest } of changed) {
    for (const [ref, { modules, state }] of refs) {
      const own = modules?.workers.copies.find(copy => copy.name === name && copy.url === url)
      if (own !== undefined && state.includes(own) && Buffer.compare(own.closure, latest) !== 0)
        ref.changedVariable = name
    }
  }
  const upgradeWarnings = groups.flatMap(group => group.upgradeWarnings)
  return {
    files: [...new Set(groups.flatMap(({ files }) => files))].sort(),
    bytes: encodeModules(workers),
    ...(upgradeWarnings.length > 0 && { upgradeWarnings }),
    ...(groups.some(({ needsFields }) => needsFields) && { needsFields: true }),
  }
}

function sharedBy(
  users: readonly { handles: readonly SharedHandle[] }[],
  withValues: boolean,
): Pick<Plan, 'broadcasts' | 'changedBroadcasts' | 'values' | 'accumulators'> {
  const handles = [...new Set(users.flatMap(each => each.handles))]
  // Throws if a broadcast was destroyed after a snapshot captured it.
  for (const handle of handles) handle.shipped()
  const broadcasts = handles.filter(handle => handle instanceof Broadcast)
  const changedBroadcasts = broadcasts.filter(({ needsCopy }) => needsCopy).map(({ id }) => id)
  const accumulators = handles.filter(handle => handle instanceof Accumulator).map(({ id }) => id)
  return {
    ...(withValues && { values: broadcasts.map(each => each.carried()) }),
    ...(!withValues && broadcasts.length > 0 && { broadcasts: broadcasts.map(({ ref }) => ref) }),
    ...(!withValues && changedBroadcasts.length > 0 && { changedBroadcasts }),
    ...(accumulators.length > 0 && { accumulators }),
  }
}
