/**
 * What one peer does in a rotation of the mesh key. All peers take a step before any takes the next:
 *
 * 1. `offer`: the peer accepts the new key beside the others.
 * 2. `use`: the peer dials with the new key.
 * 3. `retire`: the peer accepts nothing else.
 *
 * So each peer dials with a key that all accept, wherever a rotation stops. A rotation has a round, and a peer obeys only the
 * highest that it was offered: an earlier rotation cannot retire the key of a later one.
 */

/** Each rotation that is not finished leaves a key, and a listener tries them all. */
const KEYS_MAX = 256

/** Keys are in hexadecimal. */
export interface KeyState {
  round: number
  /** The key that this peer dials with. It is among the accepted ones. */
  current: string
  /** The key of the latest round is last. */
  accepted: readonly string[]
}

export interface KeyStep {
  step: 'offer' | 'use' | 'retire'
  round: number
  key: string
}

/** The state after a step, or why the peer refuses it. A step may come twice. */
export function afterStep(state: KeyState, { step, round, key }: KeyStep): KeyState | { refusal: string } {
  if (step === 'offer' && round > state.round) {
    if (state.accepted.length >= KEYS_MAX) return { refusal: `${KEYS_MAX} rotations were left unfinished` }
    return { ...state, round, accepted: [...state.accepted, key] }
  }
  if (round !== state.round || key !== state.accepted.at(-1)) return { refusal: 'another rotation has begun' }
  if (step === 'offer') return state
  return { round, current: key, accepted: step === 'use' ? state.accepted : [key] }
}
