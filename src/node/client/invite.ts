import { asPeerId, hasCode, ShoalError, type AbortOptions } from '../../base/index.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { createInvitation } from '../messages/invitation-messages.ts'
import { meshVersion, peerStatus, type PeerStatus } from '../messages/log-messages.ts'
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
import { findMesh, type MeshPlace } from './find-mesh.ts'

export interface InviteOptions extends MeshPlace, AbortOptions {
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

/** The version of the mesh that has invitations in its log. */
const SINCE_VERSION = 2
/** The longest name that DNS allows. */
const HOST_BYTES_MAX = 253

/**
 * Makes an invitation at the attached peer.
 * @throws CONFIG_INVALID when it listens on loopback only, TOO_OLD while the mesh has peers of 0.2.0, NO_QUORUM
 */
export async function invite(options: InviteOptions = {}): Promise<Invited> {
  const { signal = new AbortController().signal } = options
  const given = options.addresses?.map(givenEndpoint)
  const { access, close } = await openAccess({ ...(await findMesh(options)), name: 'shoal invite', signal })
  try {
    await requireVersion(access, signal)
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
  const reason = `another machine cannot dial ${address}`
  throw new ShoalError('CONFIG_INVALID', { option: '--address', reason }, `--address: ${reason}`)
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

/** The request also makes the leader raise the version, if it can. */
async function requireVersion(access: MeshAccess, signal: AbortSignal): Promise<void> {
  const { version, outdated, silent } = await access
    .callLeader(meshVersion, {}, { signal })
    .catch((error: unknown) => {
      // The leader, or the peer that relays, is of 0.2.0.
      if (hasCode(error, 'UNKNOWN_MESSAGE')) return { version: 1, outdated: [], silent: [] }
      throw error
    })
  if (version >= SINCE_VERSION) return
  const remedy =
    outdated.length > 0
      ? `upgrade ${outdated.join(', ')}`
      : silent.length > 0
        ? `${silent.join(', ')} did not report a version, so try again in a moment`
        : 'upgrade the older ones (`shoal report` shows their versions)'
  throw new ShoalError(
    'TOO_OLD',
    { what: 'the mesh', version, needed: SINCE_VERSION },
    `invitations need Shoal 0.3.0 or newer on all peers: ${remedy}. ` +
      'Until then, copy mesh.key to the new machine, and run `shoal peer --join ADDRESS --mesh-key FILE` there',
  )
}
