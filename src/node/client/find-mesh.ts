import { resolve } from 'node:path'
import { invalidOption, ShoalError } from '../../base/index.ts'
import { MeshDirectory } from '../disk/mesh-directory.ts'
import { isAddress, readMeshKeyFile } from '../../net/client.ts'

/** Where a client finds the mesh and its key. */
export interface MeshLocation {
  /**
   * The peer to attach to: a multiaddr, `host:port`, or the name of a local peer. With several addresses, separated by
   * commas, it is enough that one answers.
   * @default `SHOAL_PEER`, or else a peer of the nearest `.shoal` directory or of the mesh that this machine has joined
   */
  peer?: string
  /** The path of a `mesh.key` file. @default `SHOAL_KEY`, or else the key in the nearest `.shoal` directory */
  keyFile?: string
  /** The directory from which `.shoal` is searched upwards. @default the working directory */
  from?: string
}

interface FoundKey {
  meshKey: Uint8Array
  keyFile: string
}

/**
 * Finds the addresses and the key of a mesh.
 * @throws NOT_A_MESH when none is found, UNREACHABLE when no local peer has that name
 */
export async function findMesh(place: MeshLocation): Promise<FoundKey & { peers: string[] }> {
  const { peer = process.env['SHOAL_PEER'], keyFile = process.env['SHOAL_KEY'], from } = place
  const directory = MeshDirectory.find(from)
  const key = await keyOf(directory, keyFile)
  return { peers: await addressesOf(directory, peer), ...key }
}

async function keyOf(directory: MeshDirectory | undefined, keyFile: string | undefined): Promise<FoundKey> {
  if (keyFile !== undefined) return { meshKey: await readMeshKeyFile(keyFile), keyFile: resolve(keyFile) }
  if (directory !== undefined) return { meshKey: await directory.meshKey(), keyFile: directory.keyFile }
  throw new ShoalError(
    'NOT_A_MESH',
    { directory: process.cwd() },
    'no mesh here or in a folder above: start one with `shoal up`, join one with `shoal join CODE`, or name a peer (--peer, SHOAL_PEER) and its key (--key, SHOAL_KEY)',
  )
}

async function addressesOf(
  directory: MeshDirectory | undefined,
  peer: string | undefined,
): Promise<string[]> {
  const listed = peer?.split(',').map(each => each.trim()) ?? []
  if (listed.some(isAddress)) {
    const other = listed.find(each => !isAddress(each))
    if (other === undefined) return listed
    throw invalidOption('peer', `a list takes only addresses such as host:4001, not ${JSON.stringify(other)}`)
  }
  const local = (await directory?.peers()) ?? []
  if (peer === undefined) {
    const remote = (await directory?.joined())?.addresses ?? []
    return [...new Set([...local.flatMap(({ addresses }) => addresses), ...remote])]
  }
  const named = local.find(({ name }) => name === peer)
  if (named !== undefined) return named.addresses
  const names = local.map(({ name }) => name).join(', ')
  throw new ShoalError(
    'UNREACHABLE',
    { peer },
    `no running local peer is called ${peer}${names === '' ? '' : `; there are ${names}`}`,
  )
}
