import type { z } from 'zod'
import { ShoalError } from '../../base/errors.ts'
import type { packedLocations } from './schema/task-schema.ts'
import type { ShuffleLocations } from './task.ts'

export type PackedLocations = z.infer<typeof packedLocations>

export function packLocations({ shuffle, node, peers, version }: ShuffleLocations): PackedLocations {
  const places = new Map<string, number>()
  const at = new Uint8Array(peers.length * 2)
  peers.forEach((peer, map) => {
    let place = places.get(peer)
    if (place === undefined) places.set(peer, (place = places.size))
    at[map * 2] = place & 0xff
    at[map * 2 + 1] = place >> 8
  })
  return { shuffle, node, holders: [...places.keys()], at, version }
}

/** An executor's cache of the map output locations of one job, so that the leader need not resend them. */
export class LocationCache {
  readonly #peers = new Map<string, readonly string[]>()

  /** @throws BAD_MESSAGE when a map output has no holder */
  unpack(packed: PackedLocations): ShuffleLocations {
    const { shuffle, node, version, id, isKnown = false } = packed
    let peers = id === undefined ? undefined : this.#peers.get(id)
    if (peers === undefined && isKnown) throw badLocations(`the locations of ${shuffle} were not sent`)
    peers ??= unpackPeers(packed)
    if (id !== undefined) this.#peers.set(id, peers)
    return { shuffle, node, peers, version }
  }
}

function unpackPeers({ shuffle, holders, at }: PackedLocations): string[] {
  return Array.from({ length: at.byteLength / 2 }, (_, map) => {
    const peer = holders[at[map * 2]! + at[map * 2 + 1]! * 256]
    if (peer === undefined) throw badLocations(`map output ${map} of ${shuffle} has no holder`)
    return peer
  })
}

function badLocations(reason: string): ShoalError {
  return new ShoalError('BAD_MESSAGE', { type: 'rdd.task.run', reason }, reason)
}
