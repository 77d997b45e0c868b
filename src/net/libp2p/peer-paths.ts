import type { Connection } from '@libp2p/interface'
import type { PeerId } from '../../base/index.ts'
import type { Hello } from '../hello.ts'
import type { FrameChannel } from '../rpc/frame-channel.ts'

/** One route to a remote: an open channel, and the connection that carries it. */
export interface Path {
  peer: PeerId
  hello: Hello
  channel: FrameChannel
  connection: Connection
  /** What this end's hello offered for a bulk connection. */
  token: string
  /** The member through which it goes; undefined for a direct path. */
  relay: PeerId | undefined
  openedMs: number
  /** When it last carried a request or a one-way message. */
  usedMs: number
}

function isDirect({ relay, channel }: Path): boolean {
  return relay === undefined && !channel.isSuspect
}

/** The paths to all remotes. A peer has several when both ends dialled at once, or while a silent one is replaced. */
export class PeerPaths {
  /** The newest is last. No list is empty. */
  readonly #paths = new Map<PeerId, readonly Path[]>()

  /** The remotes that are not clients. */
  peers(): PeerId[] {
    return this.newest().flatMap(({ peer, hello }) => (hello.role === 'peer' ? [peer] : []))
  }

  of(peer: PeerId): readonly Path[] {
    return this.#paths.get(peer) ?? []
  }

  /** The newest path of each remote. */
  newest(): Path[] {
    return [...this.#paths.values()].flatMap(paths => paths.slice(-1))
  }

  all(): Path[] {
    return [...this.#paths.values()].flat()
  }

  /** The working direct connections with peers that take part in relaying. */
  direct(): Map<PeerId, Connection> {
    const direct = new Map<PeerId, Connection>()
    for (const peer of this.#paths.keys()) {
      const path = this.of(peer).findLast(isDirect)
      if (path?.hello.relays === true) direct.set(peer, path.connection)
    }
    return direct
  }

  /** The path to use: not silent, direct, and new, in this order. An older one may belong to a process that is gone. */
  best(peer: PeerId): Path | undefined {
    const paths = this.#paths.get(peer)
    return paths?.findLast(isDirect) ?? paths?.findLast(({ channel }) => !channel.isSuspect) ?? paths?.at(-1)
  }

  /** @returns true when it is the first path to its remote */
  add(path: Path): boolean {
    const present = this.of(path.peer)
    this.#paths.set(path.peer, [...present, path])
    return present.length === 0
  }

  /** @returns true when it was the last path to its remote */
  remove(peer: PeerId, channel: FrameChannel): boolean {
    const rest = this.of(peer).filter(path => path.channel !== channel)
    if (rest.length === 0) return this.#paths.delete(peer)
    this.#paths.set(peer, rest)
    return false
  }
}
