import { below, seededRandom } from '../../../base/random.ts'
import type { LineRange, Plan, PlanNode, TextSplit } from '../plan.ts'
import { piecesOf } from './text-splits.ts'

/** A few hundred typical lines. */
const PLACE_BYTES = 32 * 1024
/** Blocks are read and verified in larger chunks, so denser sampling is hardly faster than a full scan. */
const PLACES_APART_MIN = 8

/**
 * Restricts a plan to a deterministic stratified sample of its text: about `windows` byte ranges, one from each equal
 * stratum, so that sorted input is covered evenly too. Every line is equally likely to be read.
 * @returns Undefined if the plan has whole-partition operators, shuffles, cached nodes or sources other than text, or
 * if the text is too short for sampling to pay.
 */
export function sampledText(plan: Plan, places: number): Plan | undefined {
  if (!plan.nodes.every(isPerElement)) return undefined
  const all = plan.nodes.flatMap(node => (node.op === 'textFile' ? node.splits.flatMap(piecesOf) : []))
  const apart = Math.floor(all.reduce((sum, split) => sum + placesIn(split), 0) / places)
  if (apart < PLACES_APART_MIN) return undefined
  const random = seededRandom(0)
  let first = 0
  let stretch = 0
  let next = below(random, apart)
  const sampled = ({ more, ...split }: TextSplit): TextSplit => {
    const chosen: LineRange[] = []
    const behind = first + placesIn(split)
    for (; next < behind; next = ++stretch * apart + below(random, apart)) {
      const start = split.start + (next - first) * PLACE_BYTES
      chosen.push({ start, end: Math.min(start + PLACE_BYTES, split.end) })
    }
    first = behind
    return { ...split, places: chosen, ...(more && { more: more.map(sampled) }) }
  }
  const nodes = plan.nodes.map(node =>
    node.op === 'textFile' ? { ...node, splits: node.splits.map(sampled) } : node,
  )
  return { ...plan, nodes }
}

function placesIn({ start, end }: LineRange): number {
  return Math.ceil((end - start) / PLACE_BYTES)
}

/** Whether the node processes each line independently. */
function isPerElement(node: PlanNode): boolean {
  if (node.cached) return false
  switch (node.op) {
    case 'textFile':
      return node.splits.flatMap(piecesOf).every(({ packed }) => packed === undefined)
    case 'steps':
      return node.steps.every(({ op }) => op === 'map' || op === 'filter' || op === 'flatMap')
    case 'union':
    case 'coalesce':
    case 'prune':
      return true
    default:
      return false
  }
}
