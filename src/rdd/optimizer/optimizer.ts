import { debuglog, isDeepStrictEqual } from 'node:util'
import { invariant } from '../../base/index.ts'
import { setBounded } from '../../base/maps.ts'
import { attributed, WHOLE } from '../../closure/analysis/need.ts'
import { rowSelection, type FieldSelection } from '../../rows/selection.ts'
import { omittedFingerprint } from '../plan/graph/omitted-lineage.ts'
import type { Plan, PlanNode } from '../plan/plan.ts'
import { analysePlan, type AnalysedNode, type Inherited } from './analysed-plan.ts'
import { deriveDemands, printDemands } from './demands.ts'
import { holdSources, type Holder } from './hold-sources.ts'
import { pruneNodes } from './pruned-nodes.ts'
import { recordSources } from './sources.ts'
import { WrittenShuffles, type ShuffleDraft } from './written-shuffles.ts'

/** `NODE_DEBUG=shoal-optimizer` prints what the analysis has found for each plan. */
const debug = debuglog('shoal-optimizer')

/** Forgetting an entry only keeps the shuffles after it whole. */
const OMITTED_MAX = 4096

export interface JobTerms {
  /** The job only inspects its elements, and the action's own job will read the same shuffles. */
  isHelper: boolean
  /** For a job whose shuffles later jobs may repeat: it holds their source files. */
  hold?: Holder
}

/**
 * Rewrites the plans of one context so that they read and shuffle only what their functions use. It runs in the
 * program, just before a job is submitted, and must not change the job's results. Its three passes are
 * `analysed-plan.ts`, `demands.ts` and `pruned-nodes.ts`.
 */
export class Optimizer {
  readonly #shuffles = new WrittenShuffles()
  /** For the parent of each shuffle, which a later plan may omit. */
  readonly #omitted = new Map<string, Inherited>()

  /** The plan to run: `plan` itself if nothing is pruned. Node ids and partitions stay as they are. */
  optimize(plan: Plan, isHelper = false): Plan {
    const shuffles = this.#shuffles.draft()
    const { pruned, analysed } = optimized(plan, shuffles, { isHelper, omitted: this.#omitted })
    this.#shuffles.commit(shuffles)
    for (const node of plan.nodes) {
      if (node.op !== 'shuffle') continue
      const { level, unrepeatable } = analysed[node.parent]!
      setBounded(this.#omitted, omittedFingerprint(node), { level, unrepeatable }, OMITTED_MAX)
    }
    return pruned
  }

  /** Like `optimize`, but shuffles stay whole unless the mesh can repeat the pruned ones. */
  async optimizeJob(plan: Plan, { isHelper, hold }: JobTerms): Promise<Plan> {
    const pruned = this.optimize(plan, isHelper)
    if (pruned.nodes.every((node, id) => node.fingerprint === plan.nodes[id]!.fingerprint)) return pruned
    if (hold === undefined || (await holdSources(plan, pruned, hold))) return pruned
    return optimized(plan, this.#shuffles.draft(), { isHelper, mayPruneShuffles: false }).pruned
  }

  /** Like `optimize`, for a plan that is only explained. It marks the shuffles that `pure()` would let it prune. */
  preview(plan: Plan): Plan {
    const { pruned, analysed } = optimized(plan, this.#shuffles.draft())
    const ifPure = optimized(plan, this.#shuffles.draft(), { areAllPure: true })
    if (isDeepStrictEqual(selectionsOf(pruned), selectionsOf(ifPure.pruned))) return pruned
    const nodes = pruned.nodes.map((node, id) => {
      const mayBePure = analysed[id]!.unrepeatable
      const wouldChange = ifPure.pruned.nodes[id]!.fingerprint !== node.fingerprint
      return mayBePure !== undefined && wouldChange ? { ...node, pruning: { mayBePure } } : node
    })
    return { ...pruned, nodes }
  }

  /** Checks what it remembers, and what it would make of this plan. */
  assertInvariants(plan: Plan): void {
    this.#shuffles.assertInvariants()
    const { pruned, analysed } = optimized(plan, this.#shuffles.draft())
    for (const [id, { node, operators, unrepeatable }] of analysed.entries()) {
      const { partitions, fingerprint, pruning } = pruned.nodes[id]!
      const isRenamed = fingerprint !== node.fingerprint
      const losesFields = pruning?.fields !== undefined
      invariant(partitions === node.partitions, 'partitions stay as they are')
      invariant(!node.cached || !(losesFields || isRenamed), 'a cache holds whole elements')
      invariant(!isRenamed || (node.op === 'shuffle' && !unrepeatable), 'only repeatable shuffles change')
      invariant(
        node.op !== 'shuffle' || !losesFields || isRenamed,
        'a pruned shuffle has its own fingerprint',
      )
      for (const operator of operators) operator.assertInvariants()
    }
  }
}

function selectionsOf({ nodes }: Plan): (FieldSelection | undefined)[] {
  return nodes.map(({ pruning }) => rowSelection(pruning))
}

function optimized(
  plan: Plan,
  shuffles: ShuffleDraft,
  {
    isHelper = false,
    mayPruneShuffles = true,
    areAllPure = false,
    omitted = new Map<string, Inherited>(),
  } = {},
): { pruned: Plan; analysed: AnalysedNode[] } {
  const sources = recordSources(plan)
  const hasShuffle = plan.nodes.some(({ op }) => op === 'shuffle')
  if (!hasShuffle && sources.every(source => source === undefined)) return { pruned: plan, analysed: [] }
  const { nodes: analysed, action } = analysePlan(
    plan,
    sources,
    { areCapturesConstant: true, areAllPure },
    omitted,
  )
  if (!mayPruneShuffles) for (const each of analysed) each.unrepeatable ??= 'the scan of its files'
  const { kind } = plan.action
  const read = isHelper && hasShuffle ? WHOLE : action.demand(WHOLE).args[0]!
  const need = attributed(read, kind.startsWith('save') ? 'the save' : kind)
  let nodes: PlanNode[]
  let outgrown: number
  // A shuffle that must be repeated carries whole rows, so its ancestors must provide more.
  do {
    outgrown = shuffles.outgrown.size
    const demanded = deriveDemands(analysed, need, shuffles)
    if (debug.enabled && !areAllPure) debug('\n%s', printDemands(demanded))
    nodes = pruneNodes(demanded, shuffles)
  } while (shuffles.outgrown.size > outgrown)
  const isUnchanged = nodes.every((node, id) => node === plan.nodes[id])
  return { pruned: isUnchanged ? plan : { ...plan, nodes }, analysed }
}
