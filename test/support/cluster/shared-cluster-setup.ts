import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import type { TestProject } from 'vitest/node'
import { preparePackage } from '../package/package-setup.ts'
import type { LocalCluster } from './local-cluster.ts'

declare module 'vitest' {
  interface ProvidedContext {
    sharedClusterSocket: string
  }
}

export interface SharedPeer {
  name: string
  id: string
  pid: number
  addresses: readonly string[]
  dataDirectory: string
  logFile: string
}

/** The line of JSON that a test file receives when it gets the lease. */
export type LeaseReply = { peers: SharedPeer[] } | { error: string }

const PEERS = 3
/** Idle peers still use the processor, so they stop after this time. The next lease starts new ones. */
const IDLE_MS = 45_000

/**
 * Leases one cluster to one test file at a time. A lease is a connection, so it also ends when the file's process dies.
 * The cluster starts with the first lease, and is emptied before each later one.
 */
class ClusterLeases {
  #cluster: LocalCluster | undefined
  #queue = Promise.resolve()
  #idleTimer: NodeJS.Timeout | undefined
  readonly #sockets = new Set<Socket>()

  request(socket: Socket): void {
    clearTimeout(this.#idleTimer)
    this.#sockets.add(socket)
    const released = new Promise(resolve => socket.once('close', resolve))
    socket.on('error', () => {}).resume()
    this.#queue = this.#queue.then(() => this.#lease(socket, released))
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await this.#queue
    clearTimeout(this.#idleTimer)
    await this.#stop()
  }

  async #lease(socket: Socket, released: Promise<unknown>): Promise<void> {
    if (!socket.destroyed) {
      const reply = await this.#prepare().catch((error: unknown) => ({ error: inspect(error) }))
      socket.write(`${JSON.stringify(reply)}\n`)
    }
    await released
    this.#sockets.delete(socket)
    if (this.#sockets.size > 0) return
    this.#idleTimer = setTimeout(() => {
      this.#queue = this.#queue.then(() => this.#stop())
    }, IDLE_MS)
  }

  async #prepare(): Promise<LeaseReply> {
    try {
      if (this.#cluster !== undefined) await reset(this.#cluster)
    } catch (error) {
      console.warn('replacing the shared cluster, which could not be reset:', error)
      await this.#stop()
    }
    // Imported lazily, so that test runs without a cluster do not load Shoal into this process.
    const { LocalCluster } = await import('./local-cluster.ts')
    this.#cluster ??= await LocalCluster.start(PEERS)
    return {
      peers: this.#cluster.peers.map(({ name, id, pid, addresses, dataDirectory, logFile }) => ({
        name,
        id,
        pid,
        addresses,
        dataDirectory,
        logFile,
      })),
    }
  }

  async #stop(): Promise<void> {
    await this.#cluster?.[Symbol.asyncDispose]()
    this.#cluster = undefined
  }
}

/** Cancels all jobs, and removes all files and the trash. The mesh's own directories, such as `/.jobs`, stay. */
async function reset(cluster: LocalCluster): Promise<void> {
  await cluster.heal()
  await using mesh = await cluster.connect()
  for (const { jobId, status } of await mesh.jobs()) if (status === 'running') await mesh.cancelJob(jobId)
  for (const { name, path } of await mesh.fs.ls('/'))
    if (!name.startsWith('.')) await mesh.fs.rm(path, { recursive: true, skipTrash: true })
  await mesh.fs.expunge()
}

/** The global set-up of the end-to-end project, which runs in vitest's main process. `useSharedCluster` is its client. */
export async function setup(project: TestProject): Promise<() => Promise<void>> {
  await preparePackage()
  const folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-leases-'))
  // An interrupted run skips the teardown.
  process.once('exit', () => folder.remove())
  const leases = new ClusterLeases()
  const path = join(folder.path, 'socket')
  const server = createServer(socket => leases.request(socket)).listen(path)
  await once(server, 'listening')
  project.provide('sharedClusterSocket', path)
  return async () => {
    server.close()
    await leases.close()
  }
}
