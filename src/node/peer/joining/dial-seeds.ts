import { hasCode, sleep, toWire, type Logger, Backoff, slowdown, type PeerId } from '../../../base/index.ts'
import { MEMBER_RECONCILER } from '../../config.ts'
import type { PeerTransport } from '../../../net/index.ts'

export interface DialSeedsParts {
  transport: Pick<PeerTransport, 'dialAddress' | 'connections'>
  /** The user's seed addresses, with or without peer ids. */
  addresses: readonly string[]
  /** True once the mesh has admitted this peer. To have heard of a leader is not enough: it may lack its address. */
  isFound: () => boolean
  signal: AbortSignal
  log: Logger
}

/** How long a seed may take before the next one is dialled beside it. */
const NEXT_SEED_MS = 250
/** Each seed knows the members, so more answers would only cost handshakes. */
const ANSWERS_ENOUGH = 3

/**
 * Dials the seeds, with staggered starts, until a few have answered or this peer has found its mesh. A returning peer
 * knows the members, but all their addresses may have changed. Any seed that answers supplies the current ones.
 */
export async function dialSeeds(parts: DialSeedsParts): Promise<void> {
  const { transport, isFound, signal } = parts
  const backoff = joinBackoff()
  let answers = await dialSome(parts)
  // The seeds that have answered may stop before they have named the members.
  while (answers > 0 && !isFound() && !signal.aborted) {
    await backoff.wait({ signal }).catch(() => {})
    if (!transport.connections().some(({ role }) => role === 'peer')) answers = await dialSome(parts)
  }
}

/** @returns how many seeds have answered */
async function dialSome({ transport, addresses, ...parts }: DialSeedsParts): Promise<number> {
  const { isFound, signal, log } = parts
  const answered = new Set<PeerId>()
  const isDone = (): boolean => answered.size >= ANSWERS_ENOUGH || isFound() || signal.aborted
  const dial = async (address: string): Promise<void> => {
    const backoff = joinBackoff()
    while (!isDone()) {
      try {
        answered.add(await transport.dialAddress(address, { signal }))
        return
      } catch (error) {
        // A list that all peers share has this peer's own address.
        if (toWire(error).message.includes('dial self')) return
        if (!signal.aborted)
          log.warn({ address, error: toWire(error).message }, 'could not connect to a seed')
        if (hasCode(error, 'CONFIG_INVALID') || hasCode(error, 'MESH_MISMATCH')) return
      }
      await backoff.wait({ signal }).catch(() => {})
    }
  }
  const dials: Promise<void>[] = []
  for (const address of addresses) {
    if (dials.length >= ANSWERS_ENOUGH) await sleep(NEXT_SEED_MS * slowdown(), { signal }).catch(() => {})
    if (isDone()) break
    dials.push(dial(address))
  }
  await Promise.all(dials)
  return answered.size
}

/** Spaces a peer's attempts to reach its mesh and to be admitted. */
export function joinBackoff(): Backoff {
  return new Backoff({ minMs: MEMBER_RECONCILER.joinRetryMinMs, maxMs: MEMBER_RECONCILER.joinRetryMaxMs })
}
