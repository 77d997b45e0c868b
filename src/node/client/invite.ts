import { asPeerId, invalidOption, ShoalError, type AbortOptions } from '../../base/index.ts'
import { createInvitation } from '../messages/invitation-messages.ts'
import { peerStatus, type PeerStatus } from '../messages/log-messages.ts'
import { isLoopback } from '../../net/client.ts'
import { INVITATIONS } from '../../net/config.ts'
import {
  encodeInvitation,
  endpointText,
  meshTagOf,
  parseTarget,
  type Endpoint,
} from '../../net/invitations.ts'
import { openAccess } from './client-access.ts'
import { findMesh, type MeshLocation } from './find-mesh.ts'

export interface InviteOptions extends MeshLocation, AbortOptions {
  /** Where the new machine reaches the inviting peer. @default the addresses that it advertises */
  addresses?: readonly string[]
}

export interface Invited {
  code: string
  /** The name of the peer that the new machine will dial. */
  peer: string
  /** Hosts and ports. */
  addresses: string[]
  validMs: number
}

/** The longest name that DNS allows. */
const HOST_BYTES_MAX = 253

/**
 * Makes an invitation at the attached peer.
 * @throws CONFIG_INVALID when it listens on loopback only, NO_QUORUM
 */
export async function invite(options: InviteOptions = {}): Promise<Invited> {
  const { signal = new AbortController().signal } = options
  const given = options.addresses?.map(givenEndpoint)
  const { access, close } = await openAccess({ ...(await findMesh(options)), name: 'shoal invite', signal })
  try {
    const { head: status } = await access.callAttached(peerStatus, {}, { signal })
    const endpoints = given ?? advertisedEndpoints(status)
    const { secret, validMs } = (await access.callAttached(createInvitation, {}, { signal })).head
    const code = encodeInvitation({
      meshTag: meshTagOf(status.meshId),
      inviter: asPeerId(status.peerId),
      secret: Buffer.from(secret, 'hex'),
      endpoints,
    })
    return { code, peer: status.name, addresses: endpoints.map(endpointText), validMs }
  } finally {
    await close()
  }
}

function givenEndpoint(address: string): Endpoint {
  const { host, port } = parseTarget(address)
  const isWildcard = host === '0.0.0.0' || host === '::'
  if (!isWildcard && port > 0 && Buffer.byteLength(host) <= HOST_BYTES_MAX) return { host, port }
  throw invalidOption('--address', `another machine cannot dial ${address}`)
}

function advertisedEndpoints({ peerId, name, members }: PeerStatus): Endpoint[] {
  const own = members.find(member => member.peerId === peerId)
  if (own === undefined) {
    const reason = `${name} is not a member yet`
    throw new ShoalError('NOT_ADMITTED', { peer: peerId, reason }, `${reason}: try again in a moment`)
  }
  const routable = own.addresses.filter(address => !isLoopback(address))
  if (routable.length > 0) return routable.slice(0, INVITATIONS.addressesMax).map(parseTarget)
  const other = members.find(
    ({ liveness, addresses }) => liveness === 'alive' && !addresses.every(isLoopback),
  )
  const remedy =
    other === undefined
      ? 'Run `shoal down`, then `shoal up --listen 0.0.0.0`; or start `shoal peer` with `--listen 0.0.0.0:4001`'
      : `Run \`shoal invite\` on the machine of ${other.name}, or with --peer and its address`
  const reason = `${name} has only a loopback address, which no other machine can reach`
  throw new ShoalError('CONFIG_INVALID', { option: '--listen', reason }, `${reason}. ${remedy}`)
}
