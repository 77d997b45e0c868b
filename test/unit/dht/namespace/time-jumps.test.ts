import { describe, expect, it } from 'vitest'
import { asFileId } from '../../../../src/base/index.ts'
import { Namespace, type NamespaceCommand, type NamespaceResult } from '../../../../src/dht/index.ts'
import { Trash } from '../../../../src/dht/namespace/tree/trash.ts'

const DAY_MS = 86_400_000
const HOUR_MS = 3_600_000
const fileId = asFileId('ab'.repeat(16))
const session = { clientId: 'ada', seq: 1 }

/** A namespace with a log whose time and term are set by hand. */
class Log {
  namespace = new Namespace({ slotCount: 16 })
  index = 0
  timeMs = 1_000_000
  term = 1

  apply(command: NamespaceCommand): NamespaceResult {
    const { index, term, timeMs } = this
    const result = this.namespace.apply(command, { index, term, timeMs })
    this.index++
    this.namespace.assertInvariants()
    return result
  }

  /** All peers were down, and the first to lead again takes its time from its wall clock. */
  restartedAfter(ms: number): void {
    this.term++
    this.timeMs += ms
    const { namespace } = this
    this.namespace = new Namespace({ slotCount: 16 })
    this.namespace.restore(namespace.snapshot())
  }

  expunge(): number {
    const result = this.apply({ type: 'expunge', ageMs: DAY_MS })
    return result.ok && 'entries' in result ? result.entries : -1
  }
}

function withTrash(): Log {
  const log = new Log()
  log.apply({ type: 'mkdir', path: '/old' })
  log.apply({ type: 'rm', path: '/old', trash: true })
  return log
}

describe('a jump in log time between two terms, as after the whole mesh was down', () => {
  it('does not expire a lease', () => {
    const log = new Log()
    log.apply({ type: 'begin-file', path: '/f', fileId, leaseMs: 60_000 })
    log.restartedAfter(DAY_MS)
    expect(log.apply({ type: 'extend-lease', fileId, leaseMs: 60_000 })).toMatchObject({ ok: true })
    log.timeMs += 60_001
    expect(log.apply({ type: 'expire-leases' })).toEqual({ ok: true, expired: 1 })
  })

  it('does not revive a lease that had already expired', () => {
    const log = new Log()
    log.apply({ type: 'begin-file', path: '/f', fileId, leaseMs: 5_000 })
    log.timeMs += 5_001
    log.apply({ type: 'mkdir', path: '/d' })
    log.restartedAfter(DAY_MS)
    expect(log.apply({ type: 'expire-leases' })).toEqual({ ok: true, expired: 1 })
  })

  it('evicts no session, so a retried request is not applied twice', () => {
    const log = new Log()
    const request = { type: 'mkdir', path: '/d', session } as const
    const told = log.apply(request)
    log.restartedAfter(DAY_MS)
    log.apply({ type: 'mkdir', path: '/other', session: { clientId: 'bob', seq: 1 } })
    log.apply({ type: 'rm', path: '/d' })
    expect(log.apply(request)).toEqual(told)
    expect(log.namespace.exists('/d')).toBe(false)
    log.timeMs += HOUR_MS + 1
    log.apply({ type: 'mkdir', path: '/more', session: { clientId: 'bob', seq: 2 } })
    expect(log.apply(request)).toMatchObject({ ok: true })
    expect(log.namespace.exists('/d')).toBe(true)
  })

  it('does not expire the trash, which is kept for a day of uptime', () => {
    const log = withTrash()
    log.timeMs += 12 * HOUR_MS
    expect(log.expunge()).toBe(0)
    log.restartedAfter(DAY_MS)
    expect(log.expunge()).toBe(0)
    log.timeMs += 12 * HOUR_MS
    expect(log.expunge()).toBe(1)
  })

  it('extends the retention only of entries that were already in the trash', () => {
    const log = withTrash()
    log.restartedAfter(DAY_MS)
    log.apply({ type: 'mkdir', path: '/new' })
    log.apply({ type: 'rm', path: '/new', trash: true })
    log.timeMs += DAY_MS - 5_000
    expect(log.expunge()).toBe(1)
    expect(log.namespace.trash().map(({ path }) => path)).toEqual(['/new'])
    log.timeMs += 5_000
    expect(log.expunge()).toBe(1)
  })

  it('can repeat 1,000 times without expiring the trash early or bloating the snapshot', () => {
    const log = withTrash()
    const sizeOf = (): number => JSON.stringify(log.namespace.snapshot()).length
    const before = sizeOf()
    for (let leap = 0; leap < 1_000; leap++) {
      log.restartedAfter(DAY_MS)
      expect(log.expunge()).toBe(0)
    }
    expect(sizeOf() - before).toBeLessThan(10_000)
    log.timeMs += DAY_MS
    expect(log.expunge()).toBe(1)
  })

  it.each([
    { jumps: 64, lateMs: 0 },
    { jumps: 65, lateMs: HOUR_MS },
  ])(
    'delays expiry by $lateMs ms after $jumps jumps, as the oldest beyond 64 are merged',
    ({ jumps, lateMs }) => {
      const trash = new Trash()
      trash.add(0, ['before the jumps'])
      trash.onTimeJump(HOUR_MS, HOUR_MS)
      const deletedMs = HOUR_MS
      trash.add(deletedMs, ['after the first jump'])
      for (let jump = 2; jump <= jumps; jump++) trash.onTimeJump(jump * HOUR_MS, HOUR_MS)
      const timeMs = jumps * HOUR_MS + DAY_MS
      expect(trash.ageMs(0, timeMs)).toBe(DAY_MS)
      expect(trash.ageMs(deletedMs, timeMs)).toBe(DAY_MS - lateMs)
    },
  )

  it('is stored only while the trash has an entry from before it', () => {
    const trash = new Trash()
    const storedJumps = (): number[] => trash.snapshot()[2].map(([atMs]) => atMs)
    trash.onTimeJump(10, 5)
    expect(storedJumps()).toEqual([])
    trash.add(10, ['a'])
    trash.onTimeJump(20, 5)
    trash.add(20, ['b'])
    trash.onTimeJump(30, 5)
    expect(storedJumps()).toEqual([20, 30])
    trash.delete(10)
    expect(storedJumps()).toEqual([30])
    trash.delete(20)
    expect(storedJumps()).toEqual([])
  })

  it('is not confused with idle time within one term, which does expire the trash', () => {
    const log = withTrash()
    log.timeMs += DAY_MS
    expect(log.expunge()).toBe(1)
  })
})
