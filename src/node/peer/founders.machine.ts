/** What a founder says when a peer without a mesh asks it. */
export type FounderAnswer =
  | { state: 'silent'; reason: string }
  | { state: 'member' }
  /** It has no mesh either. `founders` is its own list. */
  | { state: 'waiting'; isSelf: boolean; founders: readonly string[] }

export type FoundingDecision =
  | { action: 'found' }
  | { action: 'join'; seed: string }
  | { action: 'wait'; reason: string }

/**
 * Decides what a peer without a mesh does. Only the peer at the first address ever founds one, so answers that are out
 * of date cannot lead to two. It needs all answers, because a silent founder may hold the mesh from before its disk was lost.
 * @param answers Of all founders, by address, in sorted order.
 */
export function decideFounding(answers: ReadonlyMap<string, FounderAnswer>): FoundingDecision {
  for (const [seed, { state }] of answers) if (state === 'member') return { action: 'join', seed }
  const founders = [...answers.keys()]
  for (const [address, answer] of answers) {
    if (answer.state === 'silent') return { action: 'wait', reason: answer.reason }
    // With different lists, two peers could each be the first.
    if (answer.state === 'waiting' && answer.founders.join() !== founders.join()) {
      const theirs = answer.founders.join(', ') || 'none'
      return {
        action: 'wait',
        reason: `${address} lists other founders (${theirs}): give all peers the same --founders`,
      }
    }
  }
  const [first] = answers.values()
  if (first?.state === 'waiting' && first.isSelf) return { action: 'found' }
  return { action: 'wait', reason: `${founders[0]} founds the mesh once it has reached all founders` }
}
