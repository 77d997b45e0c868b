import {
  invariant,
  ShoalError,
  toWire,
  type ApplyContext,
  type PeerId,
  type SubMachine,
  type WireError,
} from '../../base/index.ts'
import { SLOT_COUNT } from '../config.ts'
import type { SlotBatch, SlotCommand } from '../command-schemas.ts'

/** The owners of one arc of the hash ring. */
export interface SlotRow {
  /** Incremented by each change, and fences the next one. 0 if the slot was never assigned. */
  epoch: number
  /** In order of preference for readers and tasks. */
  owners: readonly PeerId[]
  /** The complete future owner list, while blocks are copied to it; empty unless the slot is moving. */
  pending: readonly PeerId[]
  /** Former owners, which retain their replicas until the new owners' are verified. */
  retiring: readonly PeerId[]
}

/** One slot's change, fenced by the epoch its sender has seen. */
export interface SlotChange {
  slot: number
  epoch: number
  /** The full owner list, in order; empty for promote, cancel and retire. */
  owners: readonly PeerId[]
}

export type { SlotCommand }
export type SlotResult = { ok: true; changed: number } | { ok: false; error: WireError }

/** Read-only queries on the local slot table. */
export interface SlotView {
  readonly slotCount: number
  row(slot: number): SlotRow
  /** The peers that must receive the slot's new blocks: its owners, then its pending owners. */
  writersOf(slot: number): PeerId[]
  /** Slots with a move or a retirement in progress. */
  moving(): number[]
  /** Limit on concurrently moving slots. */
  readonly movingMax: number
}

const UNASSIGNED: SlotRow = { epoch: 0, owners: [], pending: [], retiring: [] }
/** Limit on the owners of one slot, which bounds what a bad command can store. */
const OWNERS_MAX = 16
/** The fraction of slots that may move at once (at least one slot), since copying competes with user traffic. */
export const MOVING_SHARE_MAX = 0.25

export function slotBatch(changes: readonly SlotChange[]): SlotBatch {
  const positions = new Map<PeerId, number>()
  const rows = changes.map(change => {
    const row = [change.slot, change.epoch]
    for (const owner of change.owners) {
      const position = positions.getOrInsertComputed(owner, () => positions.size)
      row.push(position)
    }
    return row
  })
  return { peers: [...positions.keys()], rows }
}

/**
 * The owners of each slot, as the replicated log has them. A batch of changes is carried out whole or refused whole.
 *
 * Invariants: owners, pending and retiring hold no peer twice; no owner is retiring; an epoch only grows; a slot never
 * has fewer owners than before; an owner leaves the list only by a promote that follows a begin (or by an assign, which
 * is for slots without data), and its copies are not free to delete before the retire.
 */
export class SlotTable implements SubMachine<SlotCommand, SlotResult>, SlotView {
  readonly slotCount: number
  #rows: SlotRow[]
  /** Slots with a move or a retirement in progress. */
  readonly #moving = new Set<number>()

  constructor(slotCount = SLOT_COUNT) {
    this.slotCount = slotCount
    this.#rows = Array.from({ length: slotCount }, () => UNASSIGNED)
  }

  row(slot: number): SlotRow {
    const row = this.#rows[slot]
    invariant(row !== undefined, `slot ${slot} is one of ${this.slotCount}`)
    return row
  }

  writersOf(slot: number): PeerId[] {
    const { owners, pending } = this.row(slot)
    return [...owners, ...pending.filter(peer => !owners.includes(peer))]
  }

  moving(): number[] {
    return [...this.#moving].sort((a, b) => a - b)
  }

  /** Limit on concurrently moving slots; a begin beyond it is refused. */
  get movingMax(): number {
    return Math.max(1, Math.floor(MOVING_SHARE_MAX * this.slotCount))
  }

  apply(command: SlotCommand, _context: ApplyContext): SlotResult {
    const next = new Map<number, SlotRow>()
    try {
      for (const raw of command.batch.rows) {
        const change = this.#decode(raw, command.batch.peers)
        if (next.has(change.slot)) throw badMove(change.slot, 'a batch names a slot only once')
        next.set(change.slot, rowAfter(command.type, change, this.row(change.slot)))
      }
      if (command.type === 'slot-move-begin') this.#checkMovingLimit(next)
    } catch (error) {
      if (error instanceof ShoalError) return { ok: false, error: toWire(error) }
      throw error
    }
    for (const [slot, row] of next) {
      this.#rows[slot] = row
      if (isMoving(row)) this.#moving.add(slot)
      else this.#moving.delete(slot)
    }
    return { ok: true, changed: next.size }
  }

  #checkMovingLimit(next: ReadonlyMap<number, SlotRow>): void {
    let added = 0
    for (const slot of next.keys()) if (!this.#moving.has(slot)) added++
    const limit = this.movingMax
    if (added > 0 && this.#moving.size + added > limit) {
      throw new ShoalError(
        'BUSY',
        { what: 'slots in motion', limit },
        `${this.#moving.size} slots move already and ${limit} may; ${added} more have to wait`,
      )
    }
  }

  #decode(raw: readonly number[], peers: readonly PeerId[]): SlotChange {
    const [slot, epoch, ...positions] = raw
    if (
      slot === undefined ||
      epoch === undefined ||
      !(Number.isInteger(slot) && slot >= 0 && slot < this.slotCount)
    ) {
      throw badMove(slot ?? -1, `there are ${this.slotCount} slots`)
    }
    if (epoch !== this.row(slot).epoch) {
      const seen = this.row(slot).epoch
      throw new ShoalError(
        'STALE_EPOCH',
        { slot, epoch, seen },
        `slot ${slot} is at epoch ${seen}, not ${epoch}`,
      )
    }
    const owners = positions.map(position => {
      const peer = peers[position]
      if (peer === undefined) throw badMove(slot, `the batch names no peer at position ${position}`)
      return peer
    })
    if (new Set(owners).size !== owners.length) throw badMove(slot, 'an owner is named twice')
    if (owners.length > OWNERS_MAX) throw badMove(slot, `a slot has at most ${OWNERS_MAX} owners`)
    return { slot, epoch, owners }
  }

  snapshot(): unknown {
    const positions = new Map<PeerId, number>()
    const encode = (list: readonly PeerId[]): number[] =>
      list.map(peer => {
        return positions.getOrInsertComputed(peer, () => positions.size)
      })
    const rows = this.#rows.map(row => [
      row.epoch,
      encode(row.owners),
      encode(row.pending),
      encode(row.retiring),
    ])
    return { version: 1, peers: [...positions.keys()], rows }
  }

  restore(snapshot: unknown): void {
    const { version, peers, rows } = snapshot as {
      version: number
      peers: PeerId[]
      rows: [number, number[], number[], number[]][]
    }
    invariant(version === 1, `a slot table snapshot of version ${version} is known`)
    invariant(rows.length === this.slotCount, `a snapshot of ${rows.length} slots fits ${this.slotCount}`)
    const decode = (list: number[]): PeerId[] => list.map(position => peers[position]!)
    this.#rows = rows.map(([epoch, owners, pending, retiring]) =>
      epoch === 0
        ? UNASSIGNED
        : { epoch, owners: decode(owners), pending: decode(pending), retiring: decode(retiring) },
    )
    this.#moving.clear()
    for (const [slot, row] of this.#rows.entries()) if (isMoving(row)) this.#moving.add(slot)
  }

  assertInvariants(): void {
    invariant(this.#moving.size <= this.movingMax, `at most ${this.movingMax} slots are in motion`)
    for (const [slot, row] of this.#rows.entries()) {
      invariant(this.#moving.has(slot) === isMoving(row), `slot ${slot} is counted as moving when it moves`)
      for (const list of [row.owners, row.pending, row.retiring]) {
        invariant(new Set(list).size === list.length, `slot ${slot} names each peer once`)
        invariant(!list.includes(undefined as unknown as PeerId), `slot ${slot} names only peers`)
      }
      invariant(row.epoch === 0 || row.owners.length > 0, `assigned slot ${slot} has an owner`)
      invariant(
        row.pending.length === 0 || row.pending.length >= row.owners.length,
        `slot ${slot} does not shrink`,
      )
      invariant(
        row.retiring.every(peer => !row.owners.includes(peer)),
        `slot ${slot}: no owner is retiring`,
      )
    }
  }
}

function isMoving(row: SlotRow): boolean {
  return row.pending.length > 0 || row.retiring.length > 0
}

function rowAfter(type: SlotCommand['type'], change: SlotChange, row: SlotRow): SlotRow {
  const { slot, owners } = change
  const epoch = row.epoch + 1
  const named = type === 'slots-assign' || type === 'slot-move-begin'
  if (named && owners.length === 0) throw badMove(slot, `${type} needs owners`)
  if (!named && owners.length > 0) throw badMove(slot, `${type} takes no owners`)
  if (named && owners.length < row.owners.length) throw badMove(slot, 'a slot never gets fewer owners')
  switch (type) {
    case 'slots-assign':
      if (row.pending.length > 0 || row.retiring.length > 0) throw badMove(slot, 'it is moving already')
      return { epoch, owners, pending: [], retiring: [] }
    case 'slot-move-begin':
      if (row.owners.length === 0) throw badMove(slot, 'it was never assigned')
      if (row.pending.length > 0) throw badMove(slot, 'it is moving already')
      return { ...row, epoch, pending: owners }
    case 'slot-move-promote': {
      if (row.pending.length === 0) throw badMove(slot, 'no move was begun')
      const dropped = row.owners.filter(peer => !row.pending.includes(peer))
      // An owner that comes back before its copies were retired keeps them.
      const stillRetiring = row.retiring.filter(
        peer => !row.pending.includes(peer) && !dropped.includes(peer),
      )
      return { epoch, owners: row.pending, pending: [], retiring: [...stillRetiring, ...dropped] }
    }
    case 'slot-move-retire':
      if (row.retiring.length === 0) throw badMove(slot, 'nothing retires')
      return { ...row, epoch, retiring: [] }
    case 'slot-move-cancel':
      break
  }
  if (row.pending.length === 0) throw badMove(slot, 'no move was begun')
  return { ...row, epoch, pending: [] }
}

function badMove(slot: number, reason: string): ShoalError {
  return new ShoalError('BAD_MESSAGE', { type: 'slot', reason: `slot ${slot}: ${reason}` })
}
