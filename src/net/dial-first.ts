import { sleep } from '../base/index.ts'

export interface DialFirstOptions {
  signal: AbortSignal
  /** How long an address may be silent before the next one is dialled beside it. */
  nextAfterMs: number
}

/**
 * Dials several addresses of one peer, in this order, each beside those before it that have not answered yet. The first
 * connection is taken, and the other dials are given up ("happy eyeballs", RFC 8305). libp2p alone would dial one address
 * after the other, with 6 s for each that is silent.
 * @param dial must end by its signal. @throws AggregateError with the reason of each address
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
      const pause = sleep(nextAfterMs, { signal: ends }).catch(() => {})
      // When all dials so far have failed, the next one begins at once.
      const first = await Promise.race([Promise.any(dials).catch(() => undefined), pause])
      if (first !== undefined) return first
    }
    return await Promise.any(dials)
  } finally {
    decided.abort(new Error('another address answered first'))
  }
}
