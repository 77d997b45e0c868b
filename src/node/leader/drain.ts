import { setImmediate } from 'node:timers/promises'
import { ShoalError, type PeerId } from '../../base/index.ts'
import { REPLICATION, type SlotBlock, type FileServicePorts } from '../../dht/index.ts'
import type { MemberRecord } from '../../gossip/index.ts'
import type { DrainDelays, DrainProgress } from '../messages/placement-messages.ts'

export interface DrainParts {
  records(): MemberRecord[]
  voters(): readonly string[]
  files: Pick<FileServicePorts, 'namespace' | 'slots' | 'isAlive'>
}

/** The progress of moving a member's data and vote. Here, `done` ignores its jobs. */
export type MoveProgress = Omit<DrainProgress, keyof DrainDelays>

/** Blocks scanned before yielding to the event loop: about a millisecond. */
const SLICE_BLOCKS = 5_000

/**
 * Finds a member by name or id. If a new machine has the name of a dead one, it prefers the one in state `wanted`.
 * @throws CONFIG_INVALID when there is none, or several
 */
export function findMember(
  records: readonly MemberRecord[],
  nameOrId: string,
  wanted: MemberRecord['state'] = 'up',
): MemberRecord {
  const byId = records.find(({ peerId }) => peerId === nameOrId)
  if (byId !== undefined) return byId
  const named = records.filter(({ name }) => name === nameOrId)
  const present = named.filter(({ state }) => state !== 'left')
  const meant = present.filter(({ state }) => state === wanted)
  const [found, second] = [meant, present, named].find(({ length }) => length > 0) ?? []
  if (found !== undefined && second === undefined) return found
  const names = records
    .flatMap(({ name, state }) => (state === 'left' ? [] : [name]))
    .toSorted()
    .join(', ')
  const reason =
    found === undefined
      ? `no member is called ${nameOrId}; there are ${names}`
      : `several members are called ${nameOrId}: specify one by its peer id (shoal status --json)`
  throw new ShoalError('CONFIG_INVALID', { option: 'peer', reason }, reason)
}

/** The members that can take the data of `peer`. */
function targetsOf(records: readonly MemberRecord[], peer: PeerId): MemberRecord[] {
  return records.filter(
    each => each.peerId !== peer && each.state === 'up' && !each.draining && each.weight > 0,
  )
}

/** @throws DRAIN_REFUSED if too few peers would remain for the replication factor */
export function checkDrain(records: readonly MemberRecord[], member: MemberRecord, degraded: boolean): void {
  if (member.temporary === true) return
  const left = targetsOf(records, member.peerId).length
  if (left >= REPLICATION || (degraded && left > 0)) return
  const reason =
    left === 0
      ? 'no other peer is left to take its data'
      : `only ${left} other ${left === 1 ? 'peer takes' : 'peers take'} data, and the replication factor is ${REPLICATION}: ` +
        `files would stay under-replicated. Start more peers first, or continue with fewer replicas (--degraded)`
  throw new ShoalError(
    'DRAIN_REFUSED',
    { peer: member.name, reason, takers: left },
    `${member.name} cannot be drained: ${reason}`,
  )
}

/**
 * Computes a drain's progress from the locally applied state, by scanning all blocks in slices. A holder is listed only
 * after its replica was verified and reported, so the progress reflects what is on disk.
 */
export async function drainProgress(
  parts: DrainParts,
  peer: PeerId,
  signal?: AbortSignal,
): Promise<MoveProgress> {
  return await runSlices(scanDrain(parts, peer), signal)
}

/** Runs a computation to its end, and yields to the event loop after each of its slices. */
export async function runSlices<Result>(
  slices: Iterator<unknown, Result>,
  signal?: AbortSignal,
): Promise<Result> {
  for (;;) {
    const { done, value } = slices.next()
    if (done === true) return value
    await setImmediate()
    signal?.throwIfAborted()
  }
}

/** Visits the blocks that a peer holds, in slices. */
export function* scanBlocksOf(
  files: DrainParts['files'],
  peer: PeerId,
  visit: (block: SlotBlock, slot: number) => void,
): Generator<void, void, void> {
  let scanned = 0
  for (const slot of files.namespace().slotsWithData()) {
    for (const block of files.namespace().blocksInSlot(slot)) {
      scanned++
      if (block.holders.includes(peer)) visit(block, slot)
    }
    if (scanned < SLICE_BLOCKS) continue
    scanned = 0
    yield
  }
}

/** `drainProgress` as a generator, one slice per step. The state may change between steps. */
export function* scanDrain(parts: DrainParts, peer: PeerId): Generator<void, MoveProgress, void> {
  const { files } = parts
  const records = parts.records()
  const member = findMember(records, peer)
  const targets = targetsOf(records, peer)
  const table = files.slots()
  let slots = 0
  for (let slot = 0; slot < table.slotCount; slot++) {
    const { owners, pending, retiring } = table.row(slot)
    if (owners.includes(peer) || pending.includes(peer) || retiring.includes(peer)) slots++
  }
  let [blocks, bytes, unsafe] = [0, 0, 0]
  const isTarget = (holder: PeerId): boolean =>
    targets.some(({ peerId }) => peerId === holder) && files.isAlive(holder)
  // A temporary peer holds no blocks, and its tasks need the processor.
  if (member.temporary !== true)
    yield* scanBlocksOf(files, peer, ({ sizeBytes, holders, replication }) => {
      blocks++
      bytes += sizeBytes
      if (holders.filter(isTarget).length < Math.min(replication, targets.length)) unsafe++
    })
  // A voter must wait until the log has replaced it, or several that leave together could cost the quorum.
  const votes = parts.voters().includes(peer)
  const moved = member.mayDegrade === true ? unsafe === 0 && targets.length > 0 : slots === 0 && blocks === 0
  const { name, state, draining } = member
  return {
    peerId: peer,
    name,
    state,
    draining,
    slots,
    blocks,
    bytes,
    unsafe,
    votes,
    done: draining && moved && !votes,
  }
}
