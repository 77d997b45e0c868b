import { below, seededRandom } from '../../../base/random.ts'
import type { LineRange, Plan, PlanNode, TextSplit } from '../plan.ts'
import { piecesOf } from './text-splits.ts'

/** A few hundred typical lines. */
const WINDOW_BYTES = 32 * 1024
/** Blocks are read and verified in larger chunks, so denser sampling is hardly faster than a full scan. */
const STRIDE_MIN = 8

/**
 * Restricts a plan to a deterministic stratified sample of its text: about `windows` byte ranges, one from each equal
 * stratum, so that sorted input is covered evenly too. Every line is equally likely to be read.
 * @returns Undefined if the plan has whole-partition operators, shuffles, cached nodes or sources other than text, or
 * if the text is too short for sampling to pay.
 */
export function sampledText(plan: Plan, windows: number): Plan | undefined {
  if (!plan.nodes.every(isPerElement)) return undefined
  const all = plan.nodes.flatMap(node => (node.op === 'textFile' ? node.splits.flatMap(piecesOf) : []))
  const stride = Math.floor(all.reduce((sum, split) => sum + windowsIn(split), 0) / windows)
  if (stride < STRIDE_MIN) return undefined
  const random = seededRandom(0)
  let first = 0
  let stratum = 0
  let next = below(random, stride)
  const sampled = ({ more, ...split }: TextSplit): TextSplit => {
    const chosen: LineRange[] = []
    const behind = first + windowsIn(split)
    for (; next < behind; next = ++stratum * stride + below(random, stride)) {
      const start = split.start + (next - first) * WINDOW_BYTES
      chosen.push({ start, end: Math.min(start + WINDOW_BYTES, split.end) })
    }
    first = behind
    return { ...split, places: chosen, ...(more && { more: more.map(sampled) }) }
  }
  const nodes = plan.nodes.map(node =>
    node.op === 'textFile' ? { ...node, splits: node.splits.map(sampled) } : node,
  )
  return { ...plan, nodes }
}

function windowsIn({ start, end }: LineRange): number {
  return Math.ceil((end - start) / WINDOW_BYTES)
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
