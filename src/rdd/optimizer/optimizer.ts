import { hash } from 'node:crypto'
import { allOf, anyOf } from '../../closure/analysis/conditions.ts'
import {
  attributed,
  COMPARED,
  fieldsOf,
  isIndex,
  needAt,
  NOTHING,
  readerOf,
  TRACED,
  union,
  WHOLE,
  within,
  type Need,
} from '../../closure/analysis/need.ts'
import { higher, LEVELS, type Level } from '../../closure/analysis/values.ts'
import type { RowCondition } from '../../closure/index.ts'
import { operatorName } from '../engine/branch.ts'
import type { FileResolver, RunOptions } from '../plan/job-runner.ts'
import { parentIds } from '../plan/plan-graph.ts'
import type { Plan, PlanNode, Pruning } from '../plan/plan.ts'
import { holdSources } from './hold-sources.ts'
import { OperatorRules, type Operator } from './operator-rules.ts'
import type { RecordSource } from './record-source.ts'
import { recordSource } from './sources.ts'
import { WrittenShuffles } from './written-shuffles.ts'

/** Filters in a loop would make conditions too deep to evaluate, or exponentially large. */
const CONDITION_SIZE_MAX = 1000

/**
 * Rewrites the plans of one context so that they read and shuffle only what their functions use. It runs in the
 * program, just before a job is submitted, and must not change the job's results. It makes three passes: forwards to
 * analyse the functions, backwards to derive what each node must provide, and forwards to prune sources and shuffles.
 */
export class Optimizer {
  readonly #shuffles = new WrittenShuffles()

  /**
   * The plan to run: `plan` itself if nothing is pruned. Node ids and partitions stay as they are.
   * @param isHelper The job only inspects its elements, and the action's own job will read the same shuffles.
   */
  optimize(plan: Plan, isHelper = false): Plan {
    return optimized(plan, this.#shuffles, { isHelper, canRereadFiles: true })
  }

  /** The same, for a job whose shuffles later jobs may reuse. They change only if their source files can be held. */
  async optimizeForSession(
    plan: Plan,
    files: FileResolver,
    { isHelper = false, signal }: RunOptions,
  ): Promise<Plan> {
    const pruned = this.optimize(plan, isHelper)
    const areHeld = await holdSources(plan, pruned, files, { signal })
    return areHeld ? pruned : optimized(plan, this.#shuffles, { isHelper, canRereadFiles: false })
  }

  /** The same, for a plan that will not run. */
  preview(plan: Plan): Plan {
    return optimized(plan, new WrittenShuffles(this.#shuffles), { isHelper: false, canRereadFiles: true })
  }
}

/** A plan node, with what the passes have found out. */
interface Analysed {
  node: PlanNode
  parents: Analysed[]
  source: RecordSource | undefined
  operators: Operator[]
  /** What its elements may contain. */
  level: Level
  /** The first ancestor that must not be computed again only to get more fields. */
  unrepeatable: string | undefined
  /** What its readers need of an element. */
  need: Need
  /** Only filters and unions lie between it and a record source, so a condition on its elements can skip files. */
  hasSourceRows: boolean
  /** For each reader, a condition for the elements that matter to it; undefined if all do. */
  conditions: (RowCondition | undefined)[]
  /** A cache downstream must not be computed again, which it would be if a shuffle in its stage changed. */
  isPinned: boolean
  /** What it needs of each parent. */
  demands: Need[]
  /** Identifies the fields that its elements lack; empty for none. */
  content: string
  pruned: PlanNode
}

function optimized(
  plan: Plan,
  shuffles: WrittenShuffles,
  { isHelper, canRereadFiles }: { isHelper: boolean; canRereadFiles: boolean },
): Plan {
  const sources = plan.nodes.map(node => recordSource(node, plan))
  const hasShuffle = plan.nodes.some(({ op }) => op === 'shuffle')
  if (!hasShuffle && sources.every(source => source === undefined)) return plan
  const { nodes, action } = analysed(plan, sources, true)
  if (!canRereadFiles) for (const each of nodes) each.unrepeatable ??= 'the scan of its files'
  const last = nodes.at(-1)!
  const { kind } = plan.action
  const need = isHelper && hasShuffle ? WHOLE : action.demand(WHOLE).args[0]!
  last.need = attributed(need, kind.startsWith('save') ? 'the save' : kind)
  last.conditions.push(undefined)
  for (const each of nodes.toReversed()) demand(each, shuffles)
  for (const each of nodes) prune(each, shuffles)
  return nodes.every(({ node, pruned }) => node === pruned)
    ? plan
    : { ...plan, nodes: nodes.map(({ pruned }) => pruned) }
}

function analysed(
  plan: Plan,
  sources: readonly (RecordSource | undefined)[],
  areCapturesConstant: boolean,
): { nodes: Analysed[]; action: Operator } {
  const rules = new OperatorRules(plan, areCapturesConstant)
  const nodes: Analysed[] = []
  for (const [id, node] of plan.nodes.entries()) {
    const source = sources[id]
    const parents = parentIds(node).map(parent => nodes[parent]!)
    const isDecoded = node.op === 'parallelize' || node.op === 'kept' || (node.op === 'files' && !source)
    const before = parents
      .map(({ level }) => level)
      .reduce(higher, isDecoded ? rules.decodedLevel : LEVELS.own)
    const operators = parents.length === 0 || source ? [] : rules.ofNode(node, parents.length, before)
    const level = source ? LEVELS.own : (operators.at(-1)?.level ?? before)
    const isRepeatable =
      level !== LEVELS.unknown &&
      operators.every(({ hasEffects }) => !hasEffects) &&
      (source?.isRepeatable ?? node.op !== 'fragment') &&
      !mayReadDifferently(node, plan)
    const unrepeatable =
      parents.find(parent => parent.unrepeatable !== undefined)?.unrepeatable ??
      (isRepeatable ? undefined : operatorName(node))
    const hasSourceRows =
      source !== undefined ||
      (parents.some(parent => parent.hasSourceRows) && operators.every(({ condition }) => condition))
    const initial = { need: NOTHING, conditions: [], isPinned: false, demands: [], content: '', pruned: node }
    nodes.push({ node, parents, source, operators, level, unrepeatable, hasSourceRows, ...initial })
  }
  const action = rules.ofAction(nodes.at(-1)!.level)
  return areCapturesConstant && rules.hasUserEffects ? analysed(plan, sources, false) : { nodes, action }
}

/** A local checkpoint can be released, remote files can change, and dropped records are counted. */
function mayReadDifferently(node: PlanNode, { remote }: Plan): boolean {
  if (node.op === 'files' || node.op === 'textFile')
    return node.tolerance !== undefined || remote !== undefined
  return node.op === 'kept' || (node.op === 'fragment' && remote !== undefined)
}

/** Passes what the readers of a node need on to its parents. */
function demand(each: Analysed, shuffles: WrittenShuffles): void {
  const { node, parents, operators, unrepeatable } = each
  const name = operatorName(node)
  if (node.cached) {
    each.need = `the cache of ${name}`
    each.conditions = [undefined]
    each.isPinned ||= unrepeatable !== undefined
  }
  if (node.op === 'shuffle' && isFixed(each))
    each.need = `${name}, whose output is reused so that ${unrepeatable ?? 'a cached function'} runs only once`
  else if (node.op === 'shuffle') each.need = attributed(shuffles.widened(node.fingerprint, each.need), name)
  const needs = operators.reduceRight((after, operator) => operator.demand(after[0]!).args, [each.need])
  each.demands = parents.map((_, i) => attributed(each.source ? WHOLE : needs[i]!, name))
  const condition = conditionBefore(each)
  for (const [i, parent] of parents.entries()) {
    parent.need = union(parent.need, each.demands[i]!)
    parent.isPinned ||= each.isPinned && node.op !== 'shuffle'
    parent.conditions.push(condition)
  }
}

/** Whether a shuffle must be the same for all actions. */
function isFixed({ unrepeatable, isPinned }: Analysed): boolean {
  return unrepeatable !== undefined || isPinned
}

/** Elements for which this is false can be left out before the node. */
function conditionBefore({ source, parents, operators, conditions }: Analysed): RowCondition | undefined {
  if (source || !parents.some(({ hasSourceRows }) => hasSourceRows)) return undefined
  const filters: (RowCondition | undefined)[] = []
  for (const operator of operators) {
    const condition = operator.condition?.()
    if (condition === undefined) return allOf(filters)
    filters.push(condition.holds)
  }
  const after = anyOf(conditions)
  return allOf([...filters, sizeOf(after) <= CONDITION_SIZE_MAX ? after : undefined])
}

function sizeOf(condition: RowCondition | undefined): number {
  return condition && 'parts' in condition ? condition.parts.reduce((sum, part) => sum + sizeOf(part), 1) : 1
}

function prune(each: Analysed, shuffles: WrittenShuffles): void {
  const { node, parents, source, need } = each
  const mayChange = node.op === 'shuffle' && !isFixed(each) && !node.cached
  if (source !== undefined) {
    const fields = fieldsOf(need)
    const pruned = source.prune({ fields, condition: anyOf(each.conditions) })
    each.pruned = fields ? pruned : { ...pruned, pruning: { ...pruned.pruning, wholeFor: readerOf(need) } }
  } else if (mayChange) {
    const pruning = shufflePruning(each)
    if (pruning !== undefined) each.pruned = { ...node, pruning }
  }
  if (node.cached || (node.op === 'shuffle' && !mayChange)) return
  const parts = [each.pruned.pruning?.fields ?? '', ...parents.map(({ content }) => content)]
  if (parts.some(part => part !== '')) each.content = hash('sha256', JSON.stringify(parts))
  if (!mayChange) return
  const flushesEarly = each.pruned.pruning?.flushesEarly === true
  const fingerprint = shuffles.record(node.fingerprint, need, each.content, flushesEarly)
  if (fingerprint !== node.fingerprint) each.pruned = { ...each.pruned, fingerprint }
  each.content = fingerprint === node.fingerprint ? '' : fingerprint
}

/** What the map side of a shuffle may do to send fewer bytes, or to hold fewer objects. */
function shufflePruning({ node, parents, operators, demands }: Analysed): Pruning | undefined {
  const value = needAt(demands[0]!, '1') ?? NOTHING
  const stage: Operator[] = []
  let first = parents[0]!
  for (; first.node.op === 'steps' && !first.source && !first.node.cached; first = first.parents[0]!)
    stage.push(...first.operators.toReversed())
  const startsWithRows = first.source !== undefined || first.node.cached || first.parents.length === 0
  if (!startsWithRows || node.op !== 'shuffle' || node.combine.kind === 'aggregate') return undefined
  // Narrowing and early flushes copy the values, which a function could notice by changing or comparing the originals.
  const combining = needAt(operators[0]!.demand(NOTHING).args[0]!, '1') ?? NOTHING
  const isCompared = typeof combining !== 'string' && combining.has(COMPARED)
  if (isCompared || [...operators, ...stage].some(({ mutates }) => mutates)) return undefined
  const fields = hasUnreadFields(value, stage, first) ? fieldsOf(value) : undefined
  const flushesEarly = node.combine.kind === 'reduce' && first.source !== undefined
  return fields || flushesEarly
    ? { ...(fields && { fields }), ...(flushesEarly && { flushesEarly }) }
    : undefined
}

/**
 * Whether a shuffle's values are likely to be rows with unread fields that no source has left out.
 * @param stage The operators between the shuffle and `first`, backwards.
 */
function hasUnreadFields(value: Need, stage: readonly Operator[], first: Analysed): boolean {
  const fields = fieldsOf(value) ?? []
  // Arrays and strings are never narrowed.
  if (fields.every(name => isIndex(name) || name === 'length')) return false
  let traced = within('1', union(value, within(TRACED, NOTHING)))
  for (const operator of stage) {
    const { args, createsWideRow } = operator.demand(traced)
    if (createsWideRow) return true
    traced = args[0]!
  }
  return isTraced(traced) && (first.pruned.pruning?.fields?.some(name => !fields.includes(name)) ?? true)
}

function isTraced(need: Need): boolean {
  return typeof need !== 'string' && (need.has(TRACED) || need.values().some(isTraced))
}
