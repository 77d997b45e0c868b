import { z } from 'zod'
import {
  invariant,
  ShoalError,
  toWire,
  type ApplyContext,
  type SubMachine,
  type WireError,
} from '../../base/index.ts'

/** These two decide the outcome of log entries, so they never change. */
export const INVITATIONS_MAX = 1_024
/** How long an expired invitation is still distinguished from an unknown one. */
const REMEMBERED_MS = 24 * 3_600_000

const hash = z.string().regex(/^[0-9a-f]{64}$/)
/** The proposer's wall clock. Log time alone is not enough, because it stops while the leader's machine sleeps. */
const wallMs = z.number().exactOptional()

export const invitationCommand = z.discriminatedUnion('type', [
  z.object({ type: z.literal('invite'), hash, validMs: z.int().positive(), wallMs }),
  z.object({ type: z.literal('redeem'), hash, joiner: z.string().max(128), wallMs }),
])
export type InvitationCommand = z.infer<typeof invitationCommand>

export type InvitationResult = { ok: true } | { ok: false; error: WireError }

const record = z.object({
  hash,
  expiresAtMs: z.number(),
  expiresAtWallMs: wallMs,
  usedBy: z.string().exactOptional(),
})
type InvitationRecord = z.infer<typeof record>

/**
 * The single-use invitations of `shoal invite`, which `ReplicatedState` stores by the hashes of their secrets. The log
 * orders all uses, so only one joiner can redeem each. Both commands are idempotent.
 */
export class Invitations implements SubMachine<InvitationCommand, InvitationResult> {
  #records = new Map<string, InvitationRecord>()

  apply(command: InvitationCommand, { timeMs }: ApplyContext): InvitationResult {
    const known = this.#records.get(command.hash)
    if (command.type === 'invite') return known === undefined ? this.#add(command, timeMs) : { ok: true }
    if (known === undefined) return refused('unknown')
    if ((known.usedBy ?? command.joiner) !== command.joiner) return refused('used')
    if (timeMs >= known.expiresAtMs || (command.wallMs ?? 0) >= (known.expiresAtWallMs ?? Infinity))
      return refused('expired')
    this.#records.set(known.hash, { ...known, usedBy: command.joiner })
    return { ok: true }
  }

  has(hash: string): boolean {
    return this.#records.has(hash)
  }

  /** Undefined without invitations, so that the snapshot is then identical to that of older releases. */
  snapshot(): InvitationRecord[] | undefined {
    return this.#records.size === 0 ? undefined : [...this.#records.values()]
  }

  restore(snapshot: unknown): void {
    const records = z.array(record).parse(snapshot ?? [])
    this.#records = new Map(records.map(each => [each.hash, each]))
  }

  assertInvariants(): void {
    invariant(this.#records.size <= INVITATIONS_MAX, 'the number of invitations is bounded')
    for (const [key, each] of this.#records) invariant(key === each.hash, 'an invitation is under its hash')
  }

  #add({ hash, validMs, wallMs }: InvitationCommand & { type: 'invite' }, timeMs: number): InvitationResult {
    const forgetUntilMs = this.#records.size < INVITATIONS_MAX ? timeMs - REMEMBERED_MS : timeMs
    for (const each of this.#records.values())
      if (each.expiresAtMs <= forgetUntilMs) this.#records.delete(each.hash)
    if (this.#records.size >= INVITATIONS_MAX) {
      const text = `${INVITATIONS_MAX} invitations were made within an hour: wait until some have expired`
      return {
        ok: false,
        error: toWire(new ShoalError('BUSY', { what: 'invitations', limit: INVITATIONS_MAX }, text)),
      }
    }
    const byWall = wallMs === undefined ? {} : { expiresAtWallMs: wallMs + validMs }
    this.#records.set(hash, { hash, expiresAtMs: timeMs + validMs, ...byWall })
    return { ok: true }
  }
}

function refused(reason: 'unknown' | 'used' | 'expired'): InvitationResult {
  return { ok: false, error: toWire(new ShoalError('INVITATION_REFUSED', { reason })) }
}
