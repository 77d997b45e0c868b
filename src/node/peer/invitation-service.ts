import { createHmac, randomBytes } from 'node:crypto'
import {
  fromWire,
  hasCode,
  systemClock,
  toWire,
  withDeadline,
  type Logger,
  type Transport,
} from '../../base/index.ts'
import type { MeshLog } from '../log/mesh-log.ts'
import { createInvitation } from '../messages/invitation-messages.ts'
import type { KeyRing } from '../../net/client.ts'
import { INVITATIONS } from '../../net/config.ts'
import {
  INVITATION_SECRET_BYTES,
  type InvitationAnswer,
  type InvitationAttempt,
} from '../../net/security/invitation.ts'
import { AttemptLimiter } from '../../base/time/attempt-limiter.ts'

export interface InvitationParts {
  transport: Transport
  keys: KeyRing
  meshLog: MeshLog
  log: Logger
}

/** Creates invitations: secrets that a joining machine redeems for the mesh key. The log has only their hashes. */
export function serveInvitations(parts: InvitationParts): void {
  const { transport, keys, meshLog, log } = parts
  transport.handle(createInvitation, async ({ signal }) => {
    const secret = randomBytes(INVITATION_SECRET_BYTES)
    const { validMs } = INVITATIONS
    const hash = hashOf(secret, keys.current)
    const result = await meshLog.proposeInvitation(
      { type: 'invite', hash, validMs, wallMs: Date.now() },
      { signal },
    )
    if (!result.ok) throw fromWire(result.error)
    log.info({}, 'made an invitation')
    return { secret: secret.toString('hex'), validMs }
  })

  const limit = new AttemptLimiter(INVITATIONS)
  keys.redeem = async (attempt, signal) => {
    const { source, joiner } = attempt
    const succeeded = limit.begin(source, systemClock.nowMs())
    // Not logged, or outsiders could fill the disk.
    if (succeeded === undefined) return { outcome: 'limited' }
    const answer = await redeem(parts, attempt, signal).catch((error: unknown): InvitationAnswer => {
      log.debug({ error: toWire(error) }, 'cannot check an invitation')
      return { outcome: 'unavailable' }
    })
    if (answer.outcome === 'granted') {
      succeeded()
      log.info({ source, joiner }, 'gave the mesh key to an invited machine')
    } else log.warn({ source, reason: answer.outcome }, 'refused an invitation')
    return answer
  }
}

async function redeem(
  { keys, meshLog }: InvitationParts,
  { secret, joiner }: InvitationAttempt,
  connection: AbortSignal,
): Promise<InvitationAnswer> {
  using signal = withDeadline('the check of an invitation', INVITATIONS.checkMs, connection)
  // Read once: when a rotation passes meanwhile, the invitation must not get the new key.
  const meshKey = keys.current
  const hash = hashOf(secret, meshKey)
  // A peer that has just started has not applied its log yet.
  if (!meshLog.state.invitations.has(hash)) await meshLog.readBarrier({ signal })
  // Wrong secrets write nothing to the log.
  if (!meshLog.state.invitations.has(hash)) return { outcome: 'unknown' }
  const result = await meshLog.proposeInvitation(
    { type: 'redeem', hash, joiner, wallMs: Date.now() },
    { signal },
  )
  if (result.ok) return { outcome: 'granted', meshKey }
  const refusal = fromWire(result.error)
  if (hasCode(refusal, 'INVITATION_REFUSED')) return { outcome: refusal.details.reason }
  throw refusal
}

/** Keyed with the mesh key, so that a rotation voids all invitations. */
function hashOf(secret: Uint8Array, meshKey: Uint8Array): string {
  return createHmac('sha256', meshKey).update('shoal invitation 1').update(secret).digest('hex')
}
