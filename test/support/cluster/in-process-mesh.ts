import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createPeer, type Peer, type PeerOptions } from '../../../src/node/index.ts'
import { readMeshKey } from '../../../src/net/client.ts'

/**
 * Complete peers in the test's process, with real worker threads and connections. Disposal stops them and removes their
 * data.
 */
export class InProcessMesh implements AsyncDisposable {
  readonly peers: Peer[] = []
  readonly #directory: string

  private constructor(directory: string) {
    this.#directory = directory
  }

  /** Resolves when all peers are members and the mesh has its target number of voters. */
  static async start(
    count: number,
    options: Omit<PeerOptions, 'dataDirectory'> = {},
  ): Promise<InProcessMesh> {
    const mesh = new InProcessMesh(await mkdtemp(join(tmpdir(), 'shoal-in-process-')))
    try {
      for (let at = 1; at <= count; at++) await mesh.#add(`p${at}`, options)
      await Promise.all(mesh.peers.map(peer => peer.ready({ peers: count })))
      return mesh
    } catch (error) {
      await mesh[Symbol.asyncDispose]()
      throw error
    }
  }

  dataDirectory({ name }: Peer): string {
    return join(this.#directory, name)
  }

  async #add(name: string, options: Omit<PeerOptions, 'dataDirectory'>): Promise<void> {
    const [first] = this.peers
    const joining =
      first === undefined
        ? {}
        : { join: first.addresses(), meshKey: await readMeshKey(join(this.#directory, first.name)) }
    const dataDirectory = join(this.#directory, name)
    const peer = await createPeer({
      dataDirectory,
      name,
      host: name,
      workers: 1,
      tasks: 'threads',
      // Writing the default reserve of 64 MiB would be most of a test's disk I/O.
      metadataSpace: { reserveBytes: 2 ** 20 },
      ...options,
      ...joining,
    })
    this.peers.push(peer)
    if (first === undefined) await peer.ready()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.peers.toReversed().map(peer => peer.stop()))
    await rm(this.#directory, { recursive: true, force: true, maxRetries: 3 })
  }
}
