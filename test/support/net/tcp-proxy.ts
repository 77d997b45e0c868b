import { once } from 'node:events'
import { createServer, connect, type AddressInfo, type Server, type Socket } from 'node:net'
import type { Random } from '../../../src/base/index.ts'
import { systemRandom } from '../../../src/base/index.ts'
import { LinkPipe } from './link-pipe.ts'
import type { LinkFault, LinkTable } from './link-table.ts'

export interface TcpProxyOptions {
  /** Address on which the proxy listens; port 0 for any free one. */
  host: string
  port?: number
  /** Returns the address to forward to. Called for each connection. */
  target: () => { host: string; port: number }
  /** The name of the target in the fault table. */
  name: string
  /** Maps a source address to its name in the fault table. Connections from unknown addresses get no faults. */
  nameOf: (address: string) => string | undefined
  /** Shared by all proxies of a mesh. */
  faults: LinkTable
  random?: Random
}

interface Crossing {
  from: string
  near: Socket
  far: Socket
  pipes: LinkPipe[]
}

/**
 * A TCP proxy in front of one peer. It injects delay, jitter, stalls, rate limits and resets, per direction between two
 * named endpoints. Changed faults also apply to open connections.
 */
export class TcpProxy implements AsyncDisposable {
  readonly #options: TcpProxyOptions
  readonly #server: Server
  readonly #crossings = new Set<Crossing>()
  readonly #unwatch: () => void

  private constructor(options: TcpProxyOptions) {
    this.#options = options
    this.#server = createServer({ allowHalfOpen: true, pauseOnConnect: true, noDelay: true }, socket =>
      this.#cross(socket),
    )
    this.#unwatch = options.faults.onChange(() => this.#apply())
  }

  /** Resolves when it listens. */
  static async listen(options: TcpProxyOptions): Promise<TcpProxy> {
    const proxy = new TcpProxy(options)
    proxy.#server.listen(options.port ?? 0, options.host)
    await once(proxy.#server, 'listening')
    return proxy
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  /** Number of open connections. */
  get connections(): number {
    return this.#crossings.size
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#unwatch()
    for (const crossing of this.#crossings) this.#end(crossing)
    const closed = once(this.#server, 'close')
    this.#server.close()
    await closed
  }

  #cross(near: Socket): void {
    const { nameOf, name, faults, target, random = systemRandom } = this.#options
    // An unknown source gets the empty name, which no fault uses.
    const from = nameOf(near.remoteAddress ?? '') ?? ''
    if (isCut(faults.of(from, name)) || isCut(faults.of(name, from))) {
      near.resetAndDestroy()
      return
    }
    const far = connect({ ...target(), allowHalfOpen: true, noDelay: true })
    const pipes = [
      new LinkPipe(near, far, faults.of(from, name), random),
      new LinkPipe(far, near, faults.of(name, from), random),
    ]
    near.on('data', bytes => faults.count(from, name, bytes.length))
    far.on('data', bytes => faults.count(name, from, bytes.length))
    const crossing = { from, near, far, pipes }
    this.#crossings.add(crossing)
    for (const socket of [near, far]) {
      // An error on either socket closes both, and is otherwise ignored.
      socket.on('error', () => this.#end(crossing))
      socket.on('close', () => {
        if (near.closed && far.closed) this.#end(crossing)
      })
    }
  }

  #apply(): void {
    const { name, faults } = this.#options
    for (const crossing of this.#crossings) {
      const [there, back] = [faults.of(crossing.from, name), faults.of(name, crossing.from)]
      if (isCut(there) || isCut(back)) this.#end(crossing)
      else for (const [i, pipe] of crossing.pipes.entries()) pipe.setFault(i === 0 ? there : back)
    }
  }

  #end(crossing: Crossing): void {
    if (!this.#crossings.delete(crossing)) return
    for (const pipe of crossing.pipes) pipe.close()
    crossing.near.resetAndDestroy()
    crossing.far.resetAndDestroy()
  }
}

function isCut(fault: LinkFault): boolean {
  return fault.cut === true
}
