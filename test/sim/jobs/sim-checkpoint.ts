import { below, pick } from '../../../src/base/index.ts'
import { contradicts, isOfVersion, type CacheVersion, type TaskId } from '../../../src/rdd/plan/task.ts'
import type { EndedOutcome } from '../../../src/rdd/scheduler/scheduler-types.ts'
import { CachedUpdates } from '../../../src/rdd/shared/cached-updates.ts'
import { check } from '../check.ts'
import type { JobWorld } from './job-world.ts'
import type { SimPeer } from './sim-peer.ts'

type Ended = (outcome: number | EndedOutcome) => void

const KEY = 'checkpoint'
const RETRY_MS = 100
/** The share of first attempts that fail after they have stored their partition. */
const FAILS_LATE = 0.2
const FAILED: EndedOutcome = {
  type: 'failed',
  error: { code: 'UNDER_REPLICATED', message: 'try again', details: {} },
}

/**
 * One local checkpoint of random rows, whose function adds a term for each partition. It models the order in which a
 * task delivers its updates, stores its partition and ends. A result is the checksum of the rows, times two, plus one
 * if the term comes with it.
 */
export class SimCheckpoint {
  readonly #world: JobWorld
  readonly #updates = new CachedUpdates()
  /** The copies on permanent peers, by partition. */
  readonly #copies = new Map<number, Map<SimPeer, CacheVersion>>()

  constructor(world: JobWorld) {
    this.#world = world
  }

  run(peer: SimPeer, { partition, attempt }: TaskId, ended: Ended): void {
    const { random, network, mutant } = this.#world
    // The leader names no holders to a first attempt, which began before there were any.
    const known = [...this.#copiesOf(partition)].find(
      ([holder]) => holder === peer || (attempt > 0 && network.reaches(peer, holder)),
    )
    if (known !== undefined) return ended(2 * known[1].checksum!)
    const checksum = below(random, 1_000_000)
    const isLate = mutant.sendsUpdatesWithResult === true
    const store = (): void =>
      this.#store(peer, partition, { checksum }, isStored => {
        const hasFailed = !isStored || (attempt === 0 && random.next() < FAILS_LATE)
        ended(hasFailed ? FAILED : 2 * checksum + Number(isLate))
      })
    if (isLate) store()
    else this.#deliver(peer, partition, store)
  }

  /** Each term has counted once, and every reader gets the accepted rows. */
  verify(accepted: ReadonlyMap<number, number>): void {
    this.#updates.assertInvariants()
    for (const [partition, result] of accepted) {
      const terms = (this.#updates.take([KEY, partition])?.length ?? 0) + (result % 2)
      check(terms === 1, `partition ${partition} has added ${terms} terms`)
      const checksum = Math.floor(result / 2)
      const wanted = this.#world.mutant.readsAnyCopy === true ? {} : { checksum }
      const served = [...this.#copiesOf(partition).values()].filter(copy => isOfVersion(copy, wanted))
      check(served.length > 0, `the accepted rows of partition ${partition} are gone`)
      check(
        served.every(copy => copy.checksum === checksum),
        `partition ${partition} has other rows on some peer`,
      )
    }
    check(this.#updates.takeRest().length === 0, 'terms are left')
  }

  #deliver(peer: SimPeer, partition: number, delivered: () => void): void {
    const { network, requester, time } = this.#world
    const { life } = peer
    const take = (): true => {
      this.#updates.add([KEY, partition], Uint8Array.of(1))
      return true
    }
    const again = (): void => {
      time.after(RETRY_MS, () => {
        if (peer.life === life) this.#deliver(peer, partition, delivered)
      })
    }
    network.call(peer, requester, take, delivered, again, requester.attached)
  }

  #store(peer: SimPeer, partition: number, copy: CacheVersion, ended: (isStored: boolean) => void): void {
    const world = this.#world
    const put = (holder: SimPeer): boolean => {
      const copies = this.#copiesOf(partition)
      const stored = copies.get(holder)
      if (stored !== undefined && contradicts(stored, copy) && world.mutant.replacesCopies !== true)
        return false
      copies.set(holder, copy)
      return true
    }
    if (!world.isTemporary(peer.name)) return ended(put(peer))
    const permanent = world.peers.filter(({ name }) => !world.isTemporary(name))
    const target = pick(world.random, permanent)!
    world.network.call(
      peer,
      target,
      () => put(target),
      ended,
      () => ended(false),
    )
  }

  #copiesOf(partition: number): Map<SimPeer, CacheVersion> {
    return this.#copies.getOrInsertComputed(partition, () => new Map())
  }
}
