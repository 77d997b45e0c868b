import { hasCode, sleep, toWire, type Logger } from '../../base/index.ts'
import { MEMBER_RECONCILER } from '../config.ts'
import type { PeerTransport } from '../../net/index.ts'

export interface DialSeedsParts {
  transport: Pick<PeerTransport, 'dialAddress'>
  /** The user's seed addresses, with or without peer ids. */
  addresses: readonly string[]
  /** True when this peer has found its mesh. */
  isFound: () => boolean
  signal: AbortSignal
  log: Logger
}

/**
 * Dials the seeds until each has answered, or this peer has found its mesh. A returning peer knows the members, but all
 * their addresses may have changed. Any seed that answers supplies the current ones.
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
            log.warn({ address, error: toWire(error).message }, 'could not connect to a seed')
          return hasCode(error, 'CONFIG_INVALID') || hasCode(error, 'MESH_MISMATCH')
        }
      }),
    )
    silent = silent.filter((_, i) => !answered[i])
    await sleep(pauseMs, { signal }).catch(() => {})
    pauseMs = Math.min(pauseMs * 2, MEMBER_RECONCILER.joinRetryMaxMs)
  }
}
