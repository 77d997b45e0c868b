import { sleep, type Logger, type PeerId, type ShoalError } from '../../base/index.ts'
import type { BlockStore } from '../../dht/index.ts'
import { MEMBER_RECONCILER } from '../config.ts'
import type { MeshLog } from './mesh-log.ts'

export interface StoreFailureParts {
  self: PeerId
  store: Pick<BlockStore, 'onFailure'>
  meshLog: Pick<MeshLog, 'proposeMember'>
  log: Logger
  signal: AbortSignal
}

/**
 * When the block store fails, sets this peer's weight to 0, so that its slots move to others while it stays a member.
 * The audit reports the lost replicas to the log. The operator must restore the weight after replacing the disk.
 */
export function releaseSlotsOnStoreFailure({ self, store, meshLog, log, signal }: StoreFailureParts): void {
  const report = async (failure: ShoalError): Promise<void> => {
    log.error({ reason: failure.message }, 'the block store has failed: this peer gives up its slots')
    while (!signal.aborted) {
      try {
        const { ok } = await meshLog.proposeMember(
          { type: 'peer-weigh', peerId: self, weight: 0 },
          { signal },
        )
        if (ok) return
      } catch (error) {
        log.debug({ reason: String(error) }, 'the failed store could not be reported yet')
      }
      await sleep(MEMBER_RECONCILER.joinRetryMaxMs, { signal }).catch(() => undefined)
    }
  }
  store.onFailure(failure => void report(failure))
}
