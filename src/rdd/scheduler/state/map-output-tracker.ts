import { invariant } from '../../../base/errors.ts'
import { areMixed, type InputVersion } from '../../plan/input-version.ts'
import type { ShuffleLocations } from '../../plan/task.ts'

export interface MapOutput {
  peer: string
  checksum: number
  sizeBytes: number
  inputs?: InputVersion | undefined
}

interface Shuffle {
  outputs: Map<number, MapOutput>
  /** The sum over `outputs`. */
  sizeBytes: number
  /** The last checksum of each map output. It survives a loss, to detect a recomputation that differs. */
  previous: Map<number, number>
  /** What the tasks of all `outputs` have read. */
  inputs?: InputVersion
  /** Memoizes `locationsOf` until an output changes, since readers are launched in many batches. */
  locations: Pick<ShuffleLocations, 'peers' | 'version'> | undefined
  /** The distinct peers of `outputs`, memoized likewise. */
  holderCount?: number | undefined
}

/**
 * The scheduler's record of which executor holds each map output, and of its checksum. Shuffles are keyed
 * `<session>/<fingerprint>` instead of by job, so later actions of the same program reuse them. A checksum outlives the
 * loss of its output, which reveals a recomputation that differs.
 */
export class MapOutputTracker {
  readonly #shuffles = new Map<string, Shuffle>()
  #losses = 0

  /** Incremented on each loss. Callers rescan for missing outputs only when it changes. */
  get losses(): number {
    return this.#losses
  }

  /**
   * The first complete attempt wins: an output on another peer is ignored while that one exists. Returns true if the
   * checksum differs from an earlier version, whose readers are then inconsistent. Outputs that were computed from
   * other inputs count as lost: no leader may have seen those inputs change.
   */
  add(shuffle: string, map: number, output: MapOutput): boolean {
    const { peer, checksum, sizeBytes, inputs } = output
    let known = this.#shuffles.get(shuffle)
    if (known === undefined) {
      this.#shuffles.set(
        shuffle,
        (known = { outputs: new Map(), sizeBytes: 0, previous: new Map(), locations: undefined }),
      )
    }
    const existing = known.outputs.get(map)
    if (existing !== undefined && existing.peer !== peer) return false
    if (areMixed(known.inputs, inputs)) for (const other of known.outputs.keys()) this.#lose(known, other)
    if (inputs !== undefined) known.inputs = inputs
    known.sizeBytes += sizeBytes - (known.outputs.get(map)?.sizeBytes ?? 0)
    known.outputs.set(map, output)
    known.locations = known.holderCount = undefined
    const previous = known.previous.get(map)
    known.previous.set(map, checksum)
    return previous !== undefined && previous !== checksum
  }

  inputsOf(shuffle: string): InputVersion | undefined {
    return this.#shuffles.get(shuffle)?.inputs
  }

  has(shuffle: string, map: number): boolean {
    return this.#shuffles.get(shuffle)?.outputs.has(map) === true
  }

  isAt(shuffle: string, map: number, peer: string): boolean {
    return this.#shuffles.get(shuffle)?.outputs.get(map)?.peer === peer
  }

  isPartlyAt(shuffle: string, peer: string): boolean {
    return (
      this.#shuffles
        .get(shuffle)
        ?.outputs.values()
        .some(output => output.peer === peer) === true
    )
  }

  complete(shuffle: string, maps: number): boolean {
    return (this.#shuffles.get(shuffle)?.outputs.size ?? 0) >= maps
  }

  /** The mean size of the registered map outputs, or undefined if there are none. */
  meanBytes(shuffle: string): number | undefined {
    const known = this.#shuffles.get(shuffle)
    return known === undefined || known.outputs.size === 0 ? undefined : known.sizeBytes / known.outputs.size
  }

  holderCount(shuffle: string): number {
    const known = this.#shuffles.get(shuffle)
    if (known === undefined) return 0
    return (known.holderCount ??= new Set(known.outputs.values().map(({ peer }) => peer)).size)
  }

  /** The holder of each map output, and a hash of all their checksums. The shuffle must be complete. */
  locationsOf(shuffle: string, maps: number): Pick<ShuffleLocations, 'peers' | 'version'> {
    const known = this.#shuffles.get(shuffle)
    if (known?.locations !== undefined) return known.locations
    // FNV-1a (Fowler, Noll, Vo) over the checksums.
    let version = 0x811c9dc5
    const peers = Array.from({ length: maps }, (_, map) => {
      const output = known?.outputs.get(map)
      invariant(output !== undefined, `map output ${map} of ${shuffle} is read before it is there`)
      version = Math.imul(version ^ output.checksum, 0x01000193)
      version ^= version >>> 15
      return output.peer
    })
    const locations = { peers, version: version >>> 0 }
    if (known !== undefined) known.locations = locations
    return locations
  }

  /** Has no effect if another peer holds the output by now. */
  drop(shuffle: string, map: number, peer: string): void {
    const known = this.#shuffles.get(shuffle)
    if (known?.outputs.get(map)?.peer === peer) this.#lose(known, map)
  }

  dropPeer(peer: string): void {
    for (const known of this.#shuffles.values()) {
      for (const [map, output] of known.outputs) if (output.peer === peer) this.#lose(known, map)
    }
  }

  /** Also forgets the checksums, so that the outputs may differ when recomputed. */
  dropShuffle(shuffle: string): void {
    if (this.#shuffles.delete(shuffle)) this.#losses += 1
  }

  #lose(known: Shuffle, map: number): void {
    known.sizeBytes -= known.outputs.get(map)!.sizeBytes
    known.outputs.delete(map)
    known.locations = known.holderCount = undefined
    this.#losses += 1
  }

  dropSession(session: string): void {
    for (const shuffle of this.#shuffles.keys()) {
      if (shuffle.startsWith(`${session}/`)) this.dropShuffle(shuffle)
    }
  }

  assertInvariants(executors: ReadonlySet<string>): void {
    for (const [shuffle, { outputs, inputs }] of this.#shuffles) {
      for (const [map, output] of outputs) {
        invariant(!areMixed(inputs, output.inputs), `map output ${map} of ${shuffle} has other inputs`)
        invariant(
          executors.has(output.peer),
          `map output ${map} of ${shuffle} is at the absent peer ${output.peer}`,
        )
      }
    }
  }
}
