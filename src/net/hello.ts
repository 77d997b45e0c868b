import { randomBytes } from 'node:crypto'
import { z } from 'zod'
import { asMeshId, orUndefined, pack, ShoalError, unpack, type MeshId } from '../base/index.ts'

/** The protocol of a frame channel. Its version changes with the frame format. */
export const FRAME_PROTOCOL = '/shoal/frame/1'
/** The protocol of clients: the handshakes of peers, then a frame channel without a muxer. */
export const CLIENT_PROTOCOL = '/shoal/client/1'
/** The encryption of peers' connections, and of all bulk connections: libp2p's TLS, then the admission. */
export const PEER_PROTOCOL = '/tls/1.0.0/shoal-admit/1'
/** In place of a muxer: the connection carries the large bodies of a frame channel. */
export const BULK_PROTOCOL = '/shoal/bulk/1'

/** A peer stores data and can be a member. A client only uses the mesh. */
export type Role = 'peer' | 'client'

/** Tells releases apart, so each one raises it. */
export const HELLO_VERSION = 6
/** The releases with the previous hello version and with this one. */
export const SUPPORTED_RELEASES = ['0.8.0', '0.9.0'] as const
export const NAME_CHARS_MAX = 64
const ADDRESSES_MAX = 16
const ADDRESS_CHARS_MAX = 200

const processInstance = z.object({
  /** Random. */
  id: z.string().max(64),
  /** When the process began, by its wall clock: ms since 1970. */
  startedMs: z.number(),
})
/** Identifies one process of a peer in its hello. Two live ones with one peer id indicate a copied machine image. */
export type ProcessInstance = z.infer<typeof processInstance>

const meshId = z.string().regex(/^[0-9a-f]{32}$/)
const helloSchema = z.object({
  /** The sender's `HELLO_VERSION`. */
  version: z.int().positive(),
  role: z.enum(['peer', 'client']),
  /** The display name. */
  name: z.string().max(NAME_CHARS_MAX),
  /** Undefined for a client, and for a peer that is about to join. */
  meshId: meshId.transform(asMeshId).optional(),
  /** Where a peer listens. */
  addresses: z.array(z.string().max(ADDRESS_CHARS_MAX)).max(ADDRESSES_MAX),
  /** Identifies a peer's process. Clients omit it. */
  run: processInstance.optional(),
  /** The token by which a bulk connection joins this channel. Absent if the sender accepts none. */
  bulk: z.string().max(64).optional(),
  /** True when the sender relays for members, and lets itself be reached through them. */
  relays: z.boolean().optional(),
})
/** The first message from each end of a channel. Its content is not verified: any holder of the mesh key is trusted. */
export type Hello = z.infer<typeof helloSchema>

export function encodeHello(hello: Hello): Uint8Array {
  return pack({ ...hello, addresses: hello.addresses.slice(0, ADDRESSES_MAX) })
}

/** @throws BAD_MESSAGE */
export function decodeHello(payload: Uint8Array): Hello {
  const value = orUndefined(() => unpack(payload))
  const parsed = helloSchema.safeParse(value)
  if (parsed.success) return parsed.data
  const reason = z.prettifyError(parsed.error).slice(0, 500)
  throw new ShoalError('BAD_MESSAGE', { type: 'hello', reason }, `the remote's hello is malformed: ${reason}`)
}

/**
 * Accepts peers and clients from the previous release on. A refused client prints the message, so it addresses that user.
 * @throws TOO_OLD, with hello versions as its details.
 */
export function checkRelease({ role, name, version }: Hello): void {
  const needed = HELLO_VERSION - 1
  if (version >= needed) return
  const [previous, present] = SUPPORTED_RELEASES
  const what = `${role} ${name}`
  const advice =
    role === 'client'
      ? `install Shoal ${present} where that program or command runs`
      : `upgrade one release at a time, to ${previous} before ${present}, or stop all peers first`
  throw new ShoalError(
    'TOO_OLD',
    { what, version, needed },
    `${what} runs a Shoal older than ${previous}, which cannot work with ${present}: ${advice}`,
  )
}

/** Generations of one mesh differ in the last digits of their ids only. */
const LINEAGE_CHARS = 24

/** The id of the next generation of a mesh. It differs from the old one, and still shows where it comes from. */
export function nextGeneration(mesh: MeshId): MeshId {
  const drawn = randomBytes((mesh.length - LINEAGE_CHARS) / 2).toString('hex')
  return asMeshId(mesh.slice(0, LINEAGE_CHARS) + drawn)
}

export function isSameLineage(a: MeshId, b: MeshId): boolean {
  return a.slice(0, LINEAGE_CHARS) === b.slice(0, LINEAGE_CHARS)
}

/** @throws MESH_MISMATCH when both know their mesh and it is not the same. */
export function checkMesh(mine: MeshId | undefined, theirs: MeshId | undefined): void {
  if (mine === undefined || theirs === undefined || mine === theirs) return
  if (isSameLineage(mine, theirs)) {
    throw new ShoalError(
      'MESH_MISMATCH',
      { mine, theirs },
      `the other end is of generation ${theirs} of this mesh, not of ${mine}: one of the two was recovered by \`shoal recover --unsafe\`. ` +
        'Stop the peer of the generation before and bring it over, with its blocks: `shoal recover --rejoin MESH_ID DIRECTORY`.',
    )
  }
  throw new ShoalError(
    'MESH_MISMATCH',
    { mine, theirs },
    `the other end is of mesh ${theirs}, not of ${mine}: give each mesh its own secret and addresses`,
  )
}
