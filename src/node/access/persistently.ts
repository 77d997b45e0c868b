import { hasCode, sleep, type AbortOptions, type ErrorCode } from '../../base/index.ts'
import { PEER_LOST } from '../config.ts'

/** The peer that was asked is gone, not the question refused. Who says CANCELLED without having been told to is stopping. */
const PEER_GONE: readonly ErrorCode[] = ['CONNECTION_LOST', 'UNREACHABLE', 'CANCELLED']

export interface Persistence extends AbortOptions {
  /** @default PEER_LOST.triesMax */
  triesMax?: number
  /** Another error after which the same question is put again. */
  orAfter?: ErrorCode
}

/** Puts a question again, to whichever peer stands in by then, while peers are lost with it. Only for what may arrive twice. */
export async function persistently<T>(
  ask: () => Promise<T>,
  { signal, triesMax = PEER_LOST.triesMax, orAfter }: Persistence,
): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await ask()
    } catch (error) {
      signal?.throwIfAborted()
      const isWorthIt =
        PEER_GONE.some(code => hasCode(error, code)) || (orAfter !== undefined && hasCode(error, orAfter))
      if (tries >= triesMax || !isWorthIt) throw error
      await sleep(Math.min(PEER_LOST.againMs * 2 ** tries, PEER_LOST.againMaxMs), { signal })
    }
  }
}
