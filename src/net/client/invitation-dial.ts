import { ShoalError, withDeadline, type AbortOptions } from '../../base/index.ts'
import { asMultiaddr } from '../address-text.ts'
import { INVITATIONS, TRANSPORT_LIMITS } from '../config.ts'
import { dialFirst } from '../dial-first.ts'
import type { Identity } from '../security/identity.ts'
import type { Endpoint, Invitation } from '../security/invitation-code.ts'
import {
  ANSWER_BYTES,
  decodeAnswer,
  INVITATION_PROTOCOL,
  type InvitationAnswer,
  type InvitationRefusal,
} from '../security/invitation.ts'
import { isErrno, textOf } from '../security/secret-file.ts'
import { dialProtocol, readExactly } from './client-dial.ts'

export interface Redeemed {
  meshKey: Uint8Array
  /** The multiaddr at which the inviter answered. */
  address: string
}

const NEW_CODE = 'Run `shoal invite` on a machine of the mesh for a new one'

const REFUSALS: Record<InvitationRefusal, string> = {
  unknown: `the mesh does not know this code: it is wrong or long expired, or \`shoal key rotate\` has voided it. ${NEW_CODE}`,
  used: `this code has been used, and works only once. ${NEW_CODE}. If none of your machines used it, run \`shoal key rotate\``,
  expired: `this code has expired: it works for an hour. ${NEW_CODE}`,
  limited: 'too many attempts have failed lately. Wait a minute, and run the same command again',
  unavailable:
    'the mesh cannot check the code now. Run the same command again when `shoal status` on the inviting machine shows a leader',
}

/**
 * Exchanges an invitation for the mesh key. The secret is sent once, and only after TLS has proved that the inviter is at the
 * other end. The same identity may repeat this, for when the answer is lost.
 * @throws INVITATION_REFUSED, UNREACHABLE
 */
export async function redeemInvitation(
  { inviter, secret, endpoints }: Invitation,
  identity: Identity,
  { signal }: AbortOptions = {},
): Promise<Redeemed> {
  const places = endpoints.map(endpointText)
  const failures = new Map<string, string>()
  let isSent = false
  const ask = async (place: string, ends: AbortSignal): Promise<InvitationAnswer & { address: string }> => {
    const address = `${asMultiaddr(place)}/p2p/${inviter}`
    using deadline = withDeadline('the dial', INVITATIONS.dialMs, ends)
    const dial = { protocol: INVITATION_PROTOCOL, identity, signal: deadline }
    try {
      return await dialProtocol(address, dial, async (socket, _peer, open) => {
        if (isSent) throw new Error('another address answered first')
        isSent = true
        socket.write(secret)
        const answer = decodeAnswer(await readExactly(socket, ANSWER_BYTES, open))
        socket.on('error', () => {}).destroy()
        return { ...answer, address }
      })
    } catch (error) {
      failures.set(place, deadline.aborted ? 'no answer' : failureText(error))
      throw error
    }
  }
  const answer = await dialFirst(places, ask, {
    signal: signal ?? new AbortController().signal,
    nextAfterMs: TRANSPORT_LIMITS.nextAddressMs,
  }).catch((cause: unknown) => {
    signal?.throwIfAborted()
    const reason = places.map(place => `${place} (${failures.get(place)})`).join(', ')
    throw new ShoalError(
      'UNREACHABLE',
      { peer: inviter, addresses: places, reason },
      `cannot reach the inviting peer at ${reason}. Check that it runs and that no firewall blocks the port, then run the same ` +
        'command again. If it has another address from here, make a code with `shoal invite --address HOST:PORT`',
      { cause },
    )
  })
  if (answer.outcome === 'granted') return { meshKey: answer.meshKey, address: answer.address }
  throw new ShoalError('INVITATION_REFUSED', { reason: answer.outcome }, REFUSALS[answer.outcome])
}

export function endpointText({ host, port }: Endpoint): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

function failureText(error: unknown): string {
  if (isErrno(error, 'ECONNREFUSED')) return 'nothing listens there'
  if (isErrno(error, 'ENETUNREACH') || isErrno(error, 'EHOSTUNREACH')) return 'no route to it'
  if (isErrno(error, 'ENOTFOUND')) return 'the name is unknown'
  return textOf(error)
}
