import { counted } from '../../base/units.ts'
import { resourcesText } from '../../base/resources.ts'
import { relative } from 'node:path'
import { pathAtOrigin } from '../../base/paths/machine-paths.ts'
import { describePruning } from './inputs/describe-pruning.ts'
import { decodeModules } from './modules-codec.ts'
import { parentIds } from './graph/plan-graph.ts'
import { planStages } from './planner.ts'
import type { NodeId, PartitionerSpec, Plan, PlanNode } from './plan.ts'
import type { CacheReport } from './ports/job-runner.ts'
import { levelText, MEMORY_LEVEL } from './storage-level.ts'
import type { Stage } from './task.ts'
import { sliceBytes } from './slices.ts'

/** The cache usage of each node, by its fingerprint. */
type CacheReports = ReadonlyMap<string, CacheReport>
const NO_REPORTS: CacheReports = new Map()
type Annotations = ReadonlyMap<NodeId, string>
const NO_ANNOTATIONS: Annotations = new Map()
/** The shortest run of equal steps, as from a loop, that is folded into one line. */
const FOLDED_MIN = 3

/**
 * Formats a plan: its stages in execution order, their operators with call sites, and why each shuffle is needed or
 * skipped. Equal plans give equal text.
 * @param annotations Extra text for some nodes.
 */
export function explain(
  plan: Plan,
  reports: CacheReports = NO_REPORTS,
  annotations: Annotations = NO_ANNOTATIONS,
): string {
  const stages = planStages(plan)
  const result = plan.nodes.at(-1)!
  const lines = [
    `${plan.action.kind} of ${counted(stages.at(-1)!.partitions.length, 'partition')} in ${counted(stages.length, 'stage')}` +
      (result.name === undefined ? '' : `: ${result.name}`),
  ]
  const members = stages.map(stage => stageNodes(plan, stage))
  for (const stage of stages) lines.push(...explainStage(plan, stages, members, stage, reports, annotations))
  return [...lines, ...explainEnvironment(plan)].join('\n')
}

/** Lists the packages, modules and files that workers receive. */
function explainEnvironment({ packages = [], modules }: Plan): string[] {
  const { modules: own = [], steps = [] } = modules === undefined ? {} : decodeModules(modules.bytes)
  const labels = (isBundled: boolean): string[] =>
    packages
      .filter(({ root }) => (root !== undefined) === isBundled)
      .map(({ name, version = '' }) => `${name} ${version}`.trim())
  const lists = {
    'shipped packages': labels(true),
    'packages that peers must have': labels(false),
    'modules that run on workers': [
      ...own.map(({ url }) => relative('.', pathAtOrigin(url))),
      ...steps.flatMap(step =>
        step.kind === 'package' ? [step.name.package + step.name.subpath.slice(1)] : [],
      ),
    ],
    'everywhere() at': steps.flatMap(step => (step.kind === 'everywhere' ? [step.place] : [])),
    'shipped files': modules?.files.map(file => relative('.', file)) ?? [],
  }
  return Object.entries(lists).flatMap(([title, items]) =>
    items.length === 0 ? [] : [`${title}: ${items.join(', ')}`],
  )
}

/** Draws the lineage like Spark's RDD.toDebugString: one line per node, indented at each shuffle. */
export function toDebugString(plan: Plan, reports: CacheReports = NO_REPORTS): string {
  const drawing = new LineageDrawing(plan, reports)
  drawing.draw(plan.nodes.length - 1)
  return drawing.lines.join('\n')
}

function explainStage(
  plan: Plan,
  stages: readonly Stage[],
  members: readonly NodeId[][],
  stage: Stage,
  reports: CacheReports,
  annotations: Annotations,
): string[] {
  const { sink } = stage
  const after = stage.parents.length === 0 ? '' : `, after stage ${stage.parents.join(', ')}`
  const purpose = sink.kind === 'result' ? 'result' : `writes the shuffle of #${sink.node}`
  const needs = stage.resources === undefined ? '' : `; each task needs ${resourcesText(stage.resources)}`
  const ids = members[stage.id]!
  const shared = ids.findLast(id => isShared(plan, members, id))
  const rows = ids.map((id): Row => {
    const node = plan.nodes[id]!
    const notes = [describe(plan, id), annotations.get(id) ?? '', describePruning(node)]
    if (node.op === 'shuffle')
      notes.push(`read from stage ${stages.find(({ sink }) => writes(sink, id))!.id}`)
    if (node.cached) notes.push(describeCache(node, reports.get(node.fingerprint)))
    else if (id === shared) {
      const others = stages.filter(other => other !== stage && members[other.id]!.includes(id))
      notes.push(`computed in stage ${others.map(({ id }) => id).join(', ')} too; cache() would avoid that`)
    }
    return {
      id,
      what: `${node.label}${node.name === undefined ? '' : ` "${node.name}"`}`,
      at: node.at ?? '',
      partitions: String(node.partitions),
      notes: notes.filter(note => note !== '').join('; '),
    }
  })
  return [
    `stage ${stage.id}: ${counted(stage.partitions.length, 'task')}${after}; ${purpose}${needs}`,
    ...tabulated(folded(plan, rows)),
  ]
}

interface Row {
  id: NodeId
  what: string
  at: string
  partitions: string
  notes: string
}

/** Adds node ids to the first column, and folds a chain of equal steps into one row: `#1–#60 map ×60`. */
function folded(plan: Plan, rows: readonly Row[]): Row[] {
  const lines: Row[] = []
  for (let from = 0; from < rows.length;) {
    const first = rows[from]!
    let to = from + 1
    while (to < rows.length && follows(plan, rows[to - 1]!, rows[to]!)) to++
    if (to - from < FOLDED_MIN) to = from + 1
    const count = to - from
    const what =
      count === 1 ? `#${first.id} ${first.what}` : `#${first.id}–#${rows[to - 1]!.id} ${first.what} ×${count}`
    lines.push({ ...first, what })
    from = to
  }
  return lines
}

/** Whether the row is the next operator of the chain, and has the same text. */
function follows(plan: Plan, before: Row, row: Row): boolean {
  const node = plan.nodes[row.id]!
  const isNext = node.op === 'steps' && node.parent === before.id && row.id === before.id + 1
  return (
    isNext &&
    row.what === before.what &&
    row.at === before.at &&
    row.partitions === before.partitions &&
    row.notes === before.notes
  )
}

function tabulated(rows: readonly Row[]): string[] {
  const width = (column: 'what' | 'at' | 'partitions'): number =>
    Math.max(...rows.map(row => row[column].length))
  const [whatWidth, atWidth, countWidth] = [width('what'), width('at'), width('partitions')]
  return rows.map(({ what, at, partitions, notes }) =>
    `  ${what.padEnd(whatWidth)}  ${at.padEnd(atWidth)}  ${partitions.padStart(countWidth)} part.  ${notes}`.trimEnd(),
  )
}

function writes(sink: Stage['sink'], node: NodeId): boolean {
  return sink.kind === 'shuffle' && sink.node === node
}

/** The nodes that a stage's tasks compute, ascending, back to the shuffles that they read. */
export function stageNodes(plan: Plan, stage: Stage): NodeId[] {
  const seen = new Set<NodeId>([stage.root])
  for (let id = stage.root; id >= 0; id--) {
    const node = plan.nodes[id]!
    if (seen.has(id) && node.op !== 'shuffle') for (const parent of parentIds(node)) seen.add(parent)
  }
  // A partial result may need no partition of some parent: that parent's shuffle has no stage.
  const unread = (id: NodeId): boolean => plan.nodes[id]!.op === 'shuffle' && !stage.reads.includes(id)
  return [...seen].filter(id => !unread(id)).sort((a, b) => a - b)
}

/** `cached in memory and on disk, 2 replicas: 3 of 8 partitions are (1.5 MiB in memory)`. */
function describeCache(
  { level = MEMORY_LEVEL, partitions }: PlanNode,
  report: CacheReport | undefined,
): string {
  const places = [...(level.memory ? ['in memory'] : []), ...(level.disk ? ['on disk'] : [])].join(' and ')
  const copies = level.copies === 1 ? '' : `, ${level.copies} replicas`
  if (report === undefined) return `cached ${places}${copies}`
  const bytes = [
    ...(report.memoryBytes > 0 ? [`${sizeText(report.memoryBytes)} in memory`] : []),
    ...(report.diskBytes > 0 ? [`${sizeText(report.diskBytes)} on disk`] : []),
  ].join(', ')
  return `cached ${places}${copies}: ${report.partitions} of ${partitions} are${bytes === '' ? '' : ` (${bytes})`}`
}

/** As Spark writes sizes: `1.5 MiB`. */
function sizeText(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  const unit = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10))
  return `${(bytes / 2 ** (10 * unit)).toFixed(1)} ${units[unit]}`
}

/** Whether several stages compute the node. Shuffles and cached nodes are not recomputed. */
function isShared(plan: Plan, members: readonly NodeId[][], id: NodeId): boolean {
  const { op, cached } = plan.nodes[id]!
  return op !== 'shuffle' && !cached && members.filter(ids => ids.includes(id)).length > 1
}

function describe(plan: Plan, id: NodeId): string {
  const node = plan.nodes[id]!
  switch (node.op) {
    case 'parallelize':
      return `local data, ${counted(
        node.slices.reduce((sum, slice) => sum + sliceBytes(slice), 0),
        'byte',
      )}`
    case 'range':
      return `${counted(node.count, 'number')} from ${node.start}${node.step === 1 ? '' : ` by ${node.step}`}`
    case 'textFile':
      return node.path
    case 'files':
      return `${counted(node.files.length, 'file')} of ${node.path}`
    case 'steps':
      return describeSteps(plan, node)
    case 'union':
    case 'zip':
    case 'cartesian':
      return `of ${ids(node.parents)}`
    case 'fragment':
      return node.parents.length === 0 ? 'in DuckDB' : `in DuckDB, of ${ids(node.parents)}`
    case 'coalesce':
      return `of the ${plan.nodes[node.parent]!.partitions} of #${node.parent}, no shuffle`
    case 'omitted':
      return 'left out of the plan'
    case 'kept':
      return 'what it was computed from is forgotten'
    case 'prune':
      return `${node.kept.length} of the ${plan.nodes[node.parent]!.partitions} of #${node.parent}: the others cannot match`
    case 'shuffle':
      return describeShuffle(plan, node)
    case 'cogroup': {
      const ready = [...new Set(node.parents)].filter(parent => !isOwnShuffle(node, plan.nodes[parent]!))
      const by = node.partitioner === undefined ? '' : named(node.partitioner)
      const skipped = ready.length === 0 ? '' : `; no shuffle of ${ids(ready)}: partitioned by ${by} already`
      return `of ${ids(node.parents)} by key${skipped}`
    }
  }
}

/** A shuffle made for this very cogroup, not one that the user's own operator needed anyway. */
function isOwnShuffle(cogroup: PlanNode, { op, label, at }: PlanNode): boolean {
  return op === 'shuffle' && label === cogroup.label && at === cogroup.at
}

function describeSteps(plan: Plan, node: PlanNode & { op: 'steps' }): string {
  if (node.resources !== undefined) return resourcesText(node.resources)
  if (node.steps.length === 0 && node.partitioner !== undefined) {
    return `no shuffle: partitioned by ${named(node.partitioner)} already`
  }
  const parent = plan.nodes[node.parent]!
  const notes: string[] = []
  const sort = node.steps.find(step => step.op === 'sort')
  if (sort !== undefined) notes.push(`sorts each partition, ${sort.ascending ? 'ascending' : 'descending'}`)
  if (parent.partitioner !== undefined && node.partitioner === undefined)
    notes.push(`forgets ${named(parent.partitioner)}`)
  return notes.join('; ')
}

function describeShuffle(plan: Plan, node: PlanNode & { op: 'shuffle' }): string {
  const parent = plan.nodes[node.parent]!
  const why =
    parent.partitioner === undefined
      ? `#${node.parent} has no known partitioner`
      : `#${node.parent} is partitioned by ${named(parent.partitioner)}`
  return `shuffle by ${named(node.by)}, as ${why}; ${COMBINED[node.combine.kind]}`
}

const COMBINED = {
  none: 'pairs sent as they are',
  reduce: 'combined before sending',
  aggregate: 'combined before sending',
  group: 'all values sent',
} as const

function named(partitioner: PartitionerSpec): string {
  if (partitioner.kind === 'range' && partitioner.partitions > 1 && partitioner.bounds.byteLength === 0) {
    return `range(${partitioner.partitions}) of keys to be sampled`
  }
  return `${partitioner.kind}(${partitioner.partitions})`
}

function ids(nodes: readonly NodeId[]): string {
  return nodes.map(node => `#${node}`).join(', ')
}

/** Spark's layout, but a shared node is expanded only once, or iterative lineages would grow exponentially. */
class LineageDrawing {
  readonly lines: string[] = []
  readonly #plan: Plan
  readonly #reports: CacheReports
  readonly #drawn = new Set<NodeId>()

  constructor(plan: Plan, reports: CacheReports) {
    this.#plan = plan
    this.#reports = reports
  }

  draw(root: NodeId): void {
    const { count, offset } = partitionBox(this.#plan.nodes[root]!)
    const prefix = `${' '.repeat(offset)}|${' '.repeat(count.length - offset)}`
    this.#node(root, `${count} `, prefix)
  }

  /** @param first The prefix of the node's own line. @param rest The prefix of the lines below it. */
  #node(id: NodeId, first: string, rest: string): void {
    let head = first
    // Iterates along single narrow parents, because long chains would overflow the stack.
    for (let at: NodeId | undefined = id; at !== undefined;) {
      const node: PlanNode = this.#plan.nodes[at]!
      const again = this.#drawn.has(at) && parentIds(node).length > 0
      this.lines.push(head + this.#self(at) + (again ? ' (drawn above)' : ''))
      if (again) return
      const report = this.#reports.get(node.fingerprint)
      if (report !== undefined) this.lines.push(`${rest}${storageText(report)}`)
      this.#drawn.add(at)
      head = rest
      const parents: readonly NodeId[] = parentIds(node)
      at = node.op !== 'shuffle' && parents.length === 1 ? parents[0] : undefined
      if (at !== undefined) continue
      for (const [i, parent] of parents.entries()) {
        if (node.op === 'shuffle') this.#shuffled(parent, rest)
        else if (this.#plan.nodes[parent]!.op === 'shuffle')
          this.#inner(parent, rest, i === parents.length - 1)
        else this.#node(parent, rest, rest)
      }
    }
  }

  /** Draws a shuffle's input, indented. */
  #shuffled(id: NodeId, prefix: string): void {
    const { count, offset } = partitionBox(this.#plan.nodes[id]!)
    const here = prefix.replace(/\|\s+$/, '')
    const next = `${here}  ${' '.repeat(offset)}|${' '.repeat(count.length - offset)}`
    this.#node(id, `${here}+-${count} `, next)
  }

  /** One of several parents that is itself a shuffle: drawn with a line that goes on to its siblings. */
  #inner(id: NodeId, prefix: string, isLast: boolean): void {
    const before = this.lines.length
    this.#node(id, prefix, prefix)
    if (isLast) return
    const bar = prefix.search(/\|\s+$/)
    for (let i = before + 1; i < this.lines.length; i++) {
      const line = this.lines[i]!
      if (line[bar] === ' ' || line[bar] === undefined)
        this.lines[i] = `${line.slice(0, bar)}|${line.slice(bar + 1)}`
    }
  }

  #self(id: NodeId): string {
    const { label, at, name, cached, level = MEMORY_LEVEL, op } = this.#plan.nodes[id]!
    const kind = op === 'shuffle' ? ' (shuffle)' : ''
    return `${name === undefined ? '' : `${name} `}${label}${kind}${at === undefined ? '' : ` at ${at}`} [${id}]${cached ? ` [${levelText(level)}]` : ''}`
  }
}

/** The line that Spark prints below a cached RDD. */
function storageText({ partitions, memoryBytes, diskBytes }: CacheReport): string {
  return `    CachedPartitions: ${partitions}; MemorySize: ${sizeText(memoryBytes)}; DiskSize: ${sizeText(diskBytes)}`
}

function partitionBox(node: PlanNode): { count: string; offset: number } {
  const count = `(${node.partitions})`
  return { count, offset: Math.floor((count.length - 1) / 2) }
}
