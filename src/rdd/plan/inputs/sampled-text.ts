import { below, seededRandom } from '../../../base/random.ts'
import type { LineRange, Plan, PlanNode, TextSplit } from '../plan.ts'
import { piecesOf } from './text-splits.ts'

/** Some hundred lines of usual length. */
const PLACE_BYTES = 32 * 1024
/** Blocks are read and checked in chunks larger than a place: closer together than this, reading all is hardly slower. */
const PLACES_APART_MIN = 8

/**
 * The same plan over a part of its text: about so many places, one in each stretch of equal length, so that sorted input
 * is sampled evenly, too. Every line is as likely to be read as any other, and the same ones are each time.
 * @returns Undefined where a part would not do: operators that see whole partitions, shuffles, kept partitions, other
 * sources than text, and text so short that all of it is as well read.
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

/** What it makes of a line depends on that line alone. */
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
