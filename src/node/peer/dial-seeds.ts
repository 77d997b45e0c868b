import { hasCode, sleep, toWire, type Logger } from '../../base/index.ts'
import { MEMBER_RECONCILER } from '../config.ts'
import type { PeerTransport } from '../../net/index.ts'

export interface DialSeedsParts {
  transport: Pick<PeerTransport, 'dialAddress'>
  /** Addresses that the user named, with or without the id of the peer there. */
  addresses: readonly string[]
  /** True when this peer has found its mesh. */
  isFound: () => boolean
  signal: AbortSignal
  log: Logger
}

/**
 * Calls the addresses that the user named until each has answered, or this peer has found its mesh. A peer with data knows
 * the others by itself, but all of their addresses may have changed. What answers tells where the others are.
 */
export async function dialSeeds({ transport, addresses, ...parts }: DialSeedsParts): Promise<void> {
  const { isFound, signal, log } = parts
  let silent = [...addresses]
  let pauseMs: number = MEMBER_RECONCILER.joinRetryMinMs
  while (silent.length > 0 && !isFound() && !signal.aborted) {
    const answered = await Promise.all(
      silent.map(async address => {
        try {
          await transport.dialAddress(address, { signal })
          return true
        } catch (error) {
          if (!signal.aborted)
            log.warn({ address, error: toWire(error).message }, 'the peer to join does not take this one')
          return hasCode(error, 'CONFIG_INVALID') || hasCode(error, 'MESH_MISMATCH')
        }
      }),
    )
    silent = silent.filter((_, i) => !answered[i])
    await sleep(pauseMs, { signal }).catch(() => {})
    pauseMs = Math.min(pauseMs * 2, MEMBER_RECONCILER.joinRetryMaxMs)
  }
}
