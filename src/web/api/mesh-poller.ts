import { setTimeout } from 'node:timers/promises'
import { healthNotes, replicaWarnings, peerWarnings } from '../../node/control.ts'
import { isInternalPath } from '../../node/files/internal-paths.ts'
import type { Mesh, Placement } from '../../node/index.ts'
import type { LiveEvents, MeshState, OtherServers } from './api-types.ts'
import { PAGE } from './config.ts'
import { JobOutlines } from './job-outlines.ts'

export async function meshState(mesh: Mesh, signal: AbortSignal): Promise<MeshState> {
  const report = await mesh.report({ signal })
  const { status, peers, connectivity } = report
  const worries = [...replicaWarnings(peers), ...peerWarnings(report)]
  const notes = healthNotes(report)
  return { ...status, peers, connectivity, worries, ...(notes.length > 0 && { notes }) }
}

/** Omits internal files. The live stream does so for every reader, because all pages share one poll. */
export async function placementOf(mesh: Mesh, paths: string[], signal: AbortSignal): Promise<Placement> {
  const placement = await mesh.placement(paths, { signal })
  return { ...placement, files: placement.files.filter(({ path }) => !isInternalPath(path)) }
}

/** Formats a server-sent event. JSON contains no raw newlines, so the data is one line. */
export function liveEvent<Name extends keyof LiveEvents>(
  name: Name,
  data: LiveEvents[Name],
  id?: string,
): string {
  return `event: ${name}\n${id === undefined ? '' : `id: ${id}\n`}data: ${JSON.stringify(data)}\n\n`
}

/** Polls the mesh once for all open pages, and only while there are any. */
export class MeshPoller {
  /** The latest serialized event of each name. A slow client skips earlier ones. */
  readonly latest = new Map<keyof LiveEvents, string>()
  doors: OtherServers['doors'] = []
  readonly #mesh: Mesh
  readonly #outlines: JobOutlines
  #subscribers = 0
  #polling: AbortController | undefined
  /** The applied index at the last placement poll, and the earliest time for the next. */
  #placed: { index: number; untilMs: number } | undefined

  constructor(mesh: Mesh) {
    this.#mesh = mesh
    this.#outlines = new JobOutlines(mesh)
  }

  /** Keeps `latest` fresh until the result is disposed of. */
  subscribe(): Disposable {
    this.#subscribers++
    if (this.#polling === undefined) {
      const { signal } = (this.#polling = new AbortController())
      this.#repeatPaced(signal, () => this.#pollPeers(signal))
      this.#repeatPaced(signal, async sinceMs => {
        this.#publish('news', await this.#mesh.history({ lastMs: PAGE.historyWindowMs + sinceMs, signal }))
      })
      void this.#repeat(PAGE.jobsEveryMs, signal, async () => {
        this.#publish('jobs', this.#outlines.add(await this.#mesh.jobs({ signal }), signal))
      })
    }
    return { [Symbol.dispose]: () => void this.#subscribers-- }
  }

  /** For polls that ask every peer. Their requests per second stay the same as the mesh grows. */
  #repeatPaced(signal: AbortSignal, poll: (sinceMs: number) => Promise<void>): void {
    let last = { atMs: performance.now(), outline: '' }
    void this.#repeat(PAGE.meshEveryMs, signal, async () => {
      const { leader, members } = await this.#mesh.status({ signal })
      const outline = JSON.stringify([leader, members.map(({ state, liveness }) => [state, liveness])])
      const atMs = performance.now()
      if (outline === last.outline && atMs - last.atMs < members.length * PAGE.meshEveryMsPerMember) return
      await poll(atMs - last.atMs)
      last = { atMs, outline }
    })
  }

  async #repeat(everyMs: number, signal: AbortSignal, poll: () => Promise<void>): Promise<void> {
    while (this.#subscribers > 0 && !signal.aborted) {
      // Polls are served locally, so they fail only if the peer is overloaded or stopping. Pages then keep the previous
      // state.
      await Promise.allSettled([poll(), setTimeout(everyMs, undefined, { ref: false })])
    }
    if (signal.aborted) return
    this.#polling?.abort()
    this.#polling = this.#placed = undefined
    this.latest.clear()
  }

  async #pollPeers(signal: AbortSignal): Promise<void> {
    const now = await meshState(this.#mesh, signal)
    this.#publish('mesh', now)
    this.doors = otherServers(now)
    if (now.appliedIndex === this.#placed?.index || performance.now() < (this.#placed?.untilMs ?? 0)) return
    this.#publish('placement', await placementOf(this.#mesh, ['/'], signal))
    const untilMs = now.files.files > PAGE.manyFiles ? performance.now() + PAGE.placementEveryMs : 0
    this.#placed = { index: now.appliedIndex, untilMs }
  }

  #publish<Name extends keyof LiveEvents>(name: Name, data: LiveEvents[Name]): void {
    this.latest.set(name, liveEvent(name, data))
  }
}

function otherServers({ peerId: self, members, peers }: MeshState): OtherServers['doors'] {
  const here = members.find(({ peerId }) => peerId === self)?.host
  const neighbours = new Set(
    members
      .filter(
        ({ host, addresses }) => host === here || addresses.every(address => address.startsWith('/ip4/127.')),
      )
      .map(({ peerId }) => peerId),
  )
  return peers.flatMap(({ peerId, name, vitals }) => {
    const url = vitals?.http
    if (peerId === self || url === undefined || !/^https?:\/\//.test(url)) return []
    const isLoopback = /\/\/(?:127\.|localhost:|\[::1\])/.test(url)
    return isLoopback && !neighbours.has(peerId) ? { name } : { name, url }
  })
}
