/** What a founder says when a peer without a mesh asks it. */
export type FounderAnswer =
  | { state: 'silent'; reason: string }
  | { state: 'member' }
  /** It has no mesh either. `founders` is its own list. */
  | { state: 'waiting'; peerId: string; isSelf: boolean; founders: readonly string[] }

export type Answers = ReadonlyMap<string, FounderAnswer>

export type FoundingDecision =
  | { action: 'found' }
  | { action: 'join'; seed: string }
  /** It founds the mesh if the next round has the same answers. */
  | { action: 'confirm' }
  | { action: 'wait'; reason: string }

/**
 * Decides what a peer without a mesh does. Only the peer at the first address ever founds one. It needs all answers,
 * because a silent founder may hold the mesh from before its disk was lost.
 * @param answers Of all founders, by address, in sorted order.
 * @param earlier Those of the round before.
 */
export function decideFounding(answers: Answers, earlier?: Answers): FoundingDecision {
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
  if (first?.state === 'waiting' && first.isSelf)
    return { action: haveAllWaited(answers, earlier) ? 'found' : 'confirm' }
  return { action: 'wait', reason: `${founders[0]} founds the mesh once it has reached all founders` }
}

/**
 * During one round, a mesh can move to a founder that has answered, from one that loses its disk before it answers. If
 * the same peers wait in two rounds, none of them had a mesh in between.
 */
function haveAllWaited(answers: Answers, earlier: Answers | undefined): boolean {
  return answers.entries().every(([address, answer]) => {
    const before = earlier?.get(address)
    return answer.state === 'waiting' && before?.state === 'waiting' && before.peerId === answer.peerId
  })
}
