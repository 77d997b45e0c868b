import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../net/free-port.ts'
import { LinkTable } from '../net/link-table.ts'
import { TcpProxy } from '../net/tcp-proxy.ts'
import { attach, readMeshKey, type Mesh, type PeerStatus } from '../../../src/node/index.ts'
import type { Namespaces } from '../net/namespaces.ts'
import { PeerProcess, type PeerEndpoint } from './peer-process.ts'
import type { PeerSettings } from './peer-settings.ts'
import { waitFor } from '../wait-for.ts'

export type ClusterSettings = Partial<
  Omit<PeerSettings, 'name' | 'dataDirectory' | 'join' | 'meshKeyHex'>
> & {
  /** Peers connect through proxies, so that `cluster.links` can inject network faults. */
  throughProxies?: boolean
  /** Network namespaces, one for each peer. */
  namespaces?: Namespaces
}

/** Writing the default reserve would be most of a test's disk I/O. */
const SMALL_RESERVE = { reserveBytes: 1024 * 1024 }

/** All peers can use the same port, because each has its own network namespace. */
const NAMESPACE_PORT = 4_001

/** Peers as processes on this machine, in a temporary folder that is removed on disposal. */
export class LocalCluster implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'shoal-e2e-'))
  readonly peers: PeerProcess[] = []
  /** Faults of the links between peers, by peer name or `client`. Requires `throughProxies`. */
  readonly links = new LinkTable()
  readonly #settings: Omit<ClusterSettings, 'throughProxies' | 'namespaces'>
  readonly #throughProxies: boolean
  readonly #namespaces: Namespaces | undefined
  readonly #proxies: TcpProxy[] = []
  readonly #clients = new Set<Mesh>()
  #key: Uint8Array | undefined

  /** An exit handler for interrupted test runs. The peers have been killed by then. */
  readonly #removeNow = (): void => rmSync(this.directory, { recursive: true, force: true })

  private constructor({ throughProxies = false, namespaces, ...settings }: ClusterSettings) {
    this.#settings = settings
    this.#throughProxies = throughProxies
    this.#namespaces = namespaces
    mkdirSync(join(this.directory, 'log'))
    process.once('exit', this.#removeNow)
  }

  /** Resolves when all peers are members and the mesh has its target number of voters. */
  static async start(peers: number, settings: ClusterSettings = {}): Promise<LocalCluster> {
    const cluster = new LocalCluster({ workers: 1, metadataSpace: SMALL_RESERVE, ...settings })
    try {
      await cluster.add()
      await Promise.all(Array.from({ length: peers - 1 }, () => cluster.add()))
      await cluster.ready()
      return cluster
    } catch (error) {
      console.error(cluster.logs())
      await cluster[Symbol.asyncDispose]()
      throw error
    }
  }

  /** Like `start`, but spawns all peers at the same time, including the founder. */
  static async startAtOnce(peers: number, timeoutMs: number, onServing: () => void): Promise<LocalCluster> {
    const cluster = new LocalCluster({ workers: 1, metadataSpace: SMALL_RESERVE })
    try {
      const meshKeyHex = randomBytes(32).toString('hex')
      const first = `/ip4/127.0.0.1/tcp/${await freePort()}`
      const founder = cluster.prepare({ meshKeyHex, listen: [first] })
      for (let i = 1; i < peers; i++) cluster.prepare({ meshKeyHex, join: [first] })
      await Promise.all(cluster.peers.map(peer => peer.start(timeoutMs)))
      onServing()
      cluster.#key = await readMeshKey(founder.dataDirectory)
      await cluster.ready(timeoutMs)
      return cluster
    } catch (error) {
      console.error(cluster.logs(10))
      await cluster[Symbol.asyncDispose]()
      throw error
    }
  }

  get key(): Uint8Array {
    if (this.#key === undefined) throw new Error('the cluster has no peer yet')
    return this.#key
  }

  /** Starts another peer. The first one creates the mesh, and the others join it. */
  async add(settings: ClusterSettings & { meshKeyHex?: string } = {}): Promise<PeerProcess> {
    const peer = this.prepare(settings)
    if (this.#throughProxies) peer.listenAt(await this.#proxied(peer.name))
    await peer.start()
    this.#key ??= await readMeshKey(peer.dataDirectory)
    return peer
  }

  /** Like `add`, but does not start the peer. */
  prepare(settings: ClusterSettings & { meshKeyHex?: string; join?: string[] } = {}): PeerProcess {
    const name = `p${this.peers.length + 1}`
    const joining =
      this.#key === undefined
        ? {}
        : {
            join: this.running().flatMap(peer => [...peer.addresses]),
            meshKeyHex: Buffer.from(this.#key).toString('hex'),
          }
    const peer = new PeerProcess(
      {
        host: name,
        ...this.#settings,
        ...joining,
        ...settings,
        name,
        dataDirectory: join(this.directory, name),
      },
      join(this.directory, 'log', `${name}.log`),
    )
    const spaces = this.#namespaces
    if (spaces !== undefined) {
      const index = this.peers.length
      peer.listenAt({
        listen: [`/ip4/${spaces.address(index)}/tcp/${NAMESPACE_PORT}`],
        within: spaces.name(index),
      })
    }
    this.peers.push(peer)
    return peer
  }

  /**
   * Every peer listens on and dials from its own loopback address, so that a proxy can identify the source of a
   * connection. The peer's proxy uses the same port on another address.
   */
  async #proxied(name: string): Promise<PeerEndpoint> {
    const [host, front] = [`127.0.1.${name.slice(1)}`, `127.0.2.${name.slice(1)}`]
    const proxy: TcpProxy = await TcpProxy.listen({
      host: front,
      target: () => ({ host, port: proxy.port }),
      name,
      nameOf: address => /^127\.0\.1\.(\d+)$/.exec(address)?.[1]?.replace(/^/, 'p') ?? 'client',
      faults: this.links,
    })
    this.#proxies.push(proxy)
    const { port } = proxy
    return {
      listen: [`/ip4/${host}/tcp/${port}`],
      announce: [`/ip4/${front}/tcp/${port}`],
      dialFrom: host,
    }
  }

  running(): PeerProcess[] {
    return this.peers.filter(peer => peer.isRunning)
  }

  /** Attaches a client to the first of the given peers that responds, or by default to any running peer. */
  async connect(...chosen: readonly (PeerProcess | undefined)[]): Promise<Mesh> {
    return await this.connectWith({}, ...chosen)
  }

  /** @param options With `waitMs: 0`, the client reports its peer's error instead of retrying. */
  async connectWith(
    options: Partial<Parameters<typeof attach>[0]>,
    ...chosen: readonly (PeerProcess | undefined)[]
  ): Promise<Mesh> {
    const named = chosen.filter(peer => peer !== undefined)
    const peers = named.length === 0 ? this.running() : named
    const mesh = await attach({
      peers: peers.flatMap(({ addresses }) => [...addresses]),
      meshKey: this.key,
      timeoutMs: 20_000,
      ...options,
    })
    this.#clients.add(mesh)
    return mesh
  }

  /** One client on each of the first `count` running peers. */
  async clients(count: number): Promise<Mesh[]> {
    return await Promise.all(
      this.running()
        .slice(0, count)
        .map(peer => this.connect(peer)),
    )
  }

  /** Waits for a running peer that reports itself as the leader. */
  async leader(): Promise<PeerProcess> {
    return await waitFor('a leader that serves', async () => {
      for (const peer of this.running()) {
        const status = await peer.status().catch(() => undefined)
        if (status?.role === 'leader' && status.leader === peer.id) return peer
      }
      return undefined
    })
  }

  /** All running peers except the leader. */
  async followers(): Promise<PeerProcess[]> {
    const leader = await this.leader()
    return this.running().filter(peer => peer !== leader)
  }

  /**
   * Restarts killed peers, resumes paused ones, and waits until the mesh agrees. Ignores peers that never started.
   * @throws if a peer had crashed, after restarting it.
   */
  async heal(): Promise<void> {
    this.links.heal()
    for (const peer of this.peers) peer.resume()
    const crashes = this.peers.flatMap(peer => {
      const crash = peer.takeCrash()
      return crash === undefined ? [] : [`${peer.name} ended by itself: ${crash}`]
    })
    await Promise.all(this.peers.filter(peer => !peer.isRunning && peer.id !== '').map(peer => peer.start()))
    await this.ready()
    if (crashes.length > 0) throw new Error(crashes.join('\n'))
  }

  /** Waits until all running peers agree on the leader, have enough voters, and see each other as up and alive. */
  async ready(timeoutMs = 90_000): Promise<void> {
    await waitFor(
      'the mesh to agree',
      async () => {
        const statuses = await Promise.all(this.running().map(peer => peer.status()))
        return statuses.every(status => this.#agrees(status, statuses[0]!))
      },
      timeoutMs,
    )
  }

  #agrees(status: PeerStatus, first: PeerStatus): boolean {
    const ids = new Set(this.running().map(({ id }) => id))
    const up = status.members.filter(({ state, liveness }) => state === 'up' && liveness === 'alive')
    return (
      status.leader !== undefined &&
      status.leader === first.leader &&
      status.term === first.term &&
      ids.has(status.leader) &&
      up.length === ids.size &&
      up.every(({ peerId }) => ids.has(peerId)) &&
      status.voters.length >= status.votersTarget &&
      status.voters.every(voter => ids.has(voter))
    )
  }

  /** The end of every peer's log. */
  logs(lines = 60): string {
    return this.peers.map(peer => `--- ${peer.name} (${peer.id})\n${peer.logTail(lines)}`).join('\n')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled([...this.#clients].map(client => client.close()))
    await Promise.allSettled(this.peers.map(peer => peer.kill()))
    await Promise.allSettled(this.#proxies.map(proxy => proxy[Symbol.asyncDispose]()))
    await rm(this.directory, { recursive: true, force: true, maxRetries: 5 })
    process.off('exit', this.#removeNow)
  }
}
