import { slowdown } from '../../base/index.ts'
import { dialFirst } from '../../net/client.ts'

const DIAL_TIMEOUT_MS = 5_000
/** The delay before the next address is dialled in parallel. It allows for a live peer on a busy machine. */
const NEXT_PEER_MS = 1_500
/** A dial stays open while at most this many later addresses are tried. */
const OVERLAP_MAX = 16

/**
 * Dials the addresses with staggered starts, until one answers. A dial stays open while later ones are tried: when all
 * peers are slow, the first is closest to its answer, and a fixed timeout would go through them all in vain.
 * @throws AggregateError with the error of each address
 */
export async function dialAny<Connection>(
  addresses: readonly string[],
  dial: (address: string, options: { signal: AbortSignal; timeoutMs: number }) => Promise<Connection>,
  signal: AbortSignal,
): Promise<Connection> {
  let later = addresses.length
  const next = async (address: string, ends: AbortSignal): Promise<Connection> => {
    ends.throwIfAborted()
    const timeoutMs = DIAL_TIMEOUT_MS + Math.min(--later, OVERLAP_MAX) * NEXT_PEER_MS
    return await dial(address, { signal: ends, timeoutMs })
  }
  return await dialFirst(addresses, next, { signal, nextAfterMs: NEXT_PEER_MS * slowdown() })
}
