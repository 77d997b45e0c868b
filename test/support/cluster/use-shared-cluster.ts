import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, afterEach, beforeAll, inject } from 'vitest'
import { attach, readMeshKey, type Mesh } from '../../../src/node/index.ts'
import type { LeaseReply, SharedPeer } from './shared-cluster-setup.ts'

/** Includes the wait for the files that are ahead in the queue. */
const LEASE_TIMEOUT_MS = 900_000
const LOG_LINES = 60

/** The subset of the `LocalCluster` API that does not stop or kill peers. */
export class SharedCluster implements AsyncDisposable {
  readonly peers: readonly SharedPeer[]
  /** An empty folder for this test file. */
  readonly directory: string
  /** The variables with which commands and programs find the cluster. */
  readonly env: Record<string, string>
  readonly #clients: Mesh[] = []

  constructor(peers: readonly SharedPeer[]) {
    const { addresses, dataDirectory } = peers[0]!
    this.peers = peers
    this.directory = mkdtempSync(join(dirname(dataDirectory), 'scratch-'))
    this.env = { SHOAL_PEER: addresses[0]!, SHOAL_KEY: join(dataDirectory, 'mesh.key') }
  }

  async connect(peer?: SharedPeer): Promise<Mesh> {
    return await this.connectWith(peer === undefined ? {} : { peers: peer.addresses })
  }

  async connectWith(options: Partial<Parameters<typeof attach>[0]>): Promise<Mesh> {
    const mesh = await attach({
      peers: this.peers.flatMap(({ addresses }) => addresses),
      meshKey: await readMeshKey(this.peers[0]!.dataDirectory),
      timeoutMs: 20_000,
      ...options,
    })
    this.#clients.push(mesh)
    return mesh
  }

  /** One client on each of the first `count` peers. */
  async clients(count: number): Promise<Mesh[]> {
    return await Promise.all(this.peers.slice(0, count).map(peer => this.connect(peer)))
  }

  /** The end of every peer's log. */
  logs(): string {
    return this.peers
      .flatMap(({ name, id, logFile }) => [
        `--- ${name} (${id})`,
        ...readFileSync(logFile, 'utf8').split('\n').slice(-LOG_LINES),
      ])
      .join('\n')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.#clients.map(client => client.close()))
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 })
  }
}

/**
 * Three peers with one worker each, for a test file that kills no peer and needs no settings. The file has exclusive
 * use of the cluster, which starts without files or running jobs. The job history and the workers carry over from
 * earlier test files.
 */
export function useSharedCluster(): () => SharedCluster {
  let lease: Socket | undefined
  let cluster: SharedCluster | undefined
  beforeAll(async () => {
    lease = connect(inject('sharedClusterSocket'))
    const [line] = await once(createInterface(lease), 'line')
    const reply: LeaseReply = JSON.parse(line)
    if ('error' in reply) throw new Error(`the shared cluster did not start: ${reply.error}`)
    cluster = new SharedCluster(reply.peers)
  }, LEASE_TIMEOUT_MS)
  afterEach(({ task }) => {
    if (task.result?.state === 'fail') console.error(cluster?.logs())
  })
  afterAll(async () => {
    try {
      await cluster?.[Symbol.asyncDispose]()
    } finally {
      lease?.destroy()
    }
  })
  return () => {
    if (cluster === undefined) throw new Error('the cluster is available only while tests run')
    return cluster
  }
}
