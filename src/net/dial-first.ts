import { sleep, slowdown } from '../base/index.ts'

export interface DialFirstOptions {
  signal: AbortSignal
  /** How long an address may be silent before the next one is dialled beside it. */
  nextAfterMs: number
}

/**
 * Happy eyeballs (RFC 8305): dials a peer's addresses in order with staggered starts, takes the first connection, and
 * aborts the other dials. libp2p would dial in sequence, waiting 6 s at each silent address.
 * @param dial Must honour its signal.
 * @throws AggregateError with the error of each address
 */
export async function dialFirst<Connection>(
  addresses: readonly string[],
  dial: (address: string, signal: AbortSignal) => Promise<Connection>,
  { signal, nextAfterMs }: DialFirstOptions,
): Promise<Connection> {
  const decided = new AbortController()
  const ends = AbortSignal.any([signal, decided.signal])
  const dials: Promise<Connection>[] = []
  try {
    for (const address of addresses) {
      dials.push(dial(address, ends))
      const pause = sleep(nextAfterMs * slowdown(), { signal: ends }).catch(() => {})
      // When all dials so far have failed, the next one begins at once.
      const first = await Promise.race([Promise.any(dials).catch(() => undefined), pause])
      if (first !== undefined) return first
    }
    return await Promise.any(dials)
  } finally {
    decided.abort(new Error('another address answered first'))
  }
}
