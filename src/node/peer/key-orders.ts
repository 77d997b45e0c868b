import type { Logger, Transport } from '../../base/index.ts'
import type { KeyStore } from '../disk/key-store.ts'
import { keyRound, keyStep } from '../messages/key-messages.ts'

/** Has this peer do its part of `shoal key rotate`. */
export function handleKeyOrders(transport: Transport, keys: KeyStore, log: Logger): void {
  transport.handle(keyRound, () => ({ round: keys.round }))
  transport.handle(keyStep, async ({ head }) => {
    const { step, round, spared } = head
    await keys.take(head)
    if (step === 'retire') keys.ring.expel(new Set(spared))
    log.info({ step, round }, 'took a step of a key rotation')
    return {}
  })
}
