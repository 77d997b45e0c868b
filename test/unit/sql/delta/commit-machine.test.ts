import { expect, test } from 'vitest'
import { pick, seededRandom } from '../../../../src/base/random.ts'
import {
  COMMIT,
  CommitMachine,
  type CommitEffect,
  type CommitEvent,
  type CommitRequest,
} from '../../../../src/sql/delta/commit/commit.machine.ts'
import { runs } from '../../../support/seeds.ts'

/** Writers against a model of the namespace, with lost and delayed messages, crashes, VACUUM and DROP. */

interface Table {
  /** The writer of each version. */
  log: Writer[]
  /** The folders of writes, and whether each still has its pending commit. */
  folders: Map<Writer, boolean>
}

interface Writer {
  /** Undefined for one that creates the table. */
  base: Table | undefined
  isStaged: boolean
  machine: CommitMachine
  effect: CommitEffect | undefined
}

class World {
  table: Table | undefined
  /** It changes at random, because no guarantee may depend on reservations. */
  isReserved = false
  /** Dropped ones too. */
  readonly tables: Table[] = []

  apply(writer: Writer, request: CommitRequest): CommitEvent {
    const { table } = this
    const isPending = writer.base === undefined ? writer.isStaged : table?.folders.get(writer) === true
    switch (request.type) {
      case 'move':
        if (table !== undefined && writer.isStaged) {
          table.folders.set(writer, true)
          writer.isStaged = false
        }
        return { type: 'done' }
      case 'wait':
      case 'reserve':
        return { type: 'done' }
      case 'validate':
        if (request.heedsReservations && this.isReserved) return { type: 'reserved' }
        return table !== undefined && table === writer.base
          ? { type: 'validated', version: table.log.length - 1 }
          : { type: 'failed', error: 'conflict', isTransient: false }
      case 'publish':
        if (!isPending) return { type: 'missing' }
        if (table?.log[request.version] !== undefined) return { type: 'taken' }
        writer.isStaged = false
        if (table === undefined) this.tables.push((this.table = { log: [], folders: new Map() }))
        this.table!.log[request.version] = writer
        this.table!.folders.set(writer, false)
        return { type: 'done' }
      case 'withdraw':
        if (writer.base === undefined) writer.isStaged = false
        else if (isPending) table!.folders.set(writer, false)
        return { type: 'withdrawn', wasThere: isPending }
      case 'read':
        if (table?.log[request.version] === writer) return { type: 'read', found: 'ours' }
        return { type: 'read', found: table !== undefined && table === writer.base ? 'not ours' : 'unknown' }
      case 'discard':
        table?.folders.delete(writer)
        return { type: 'done' }
    }
  }

  /** As if every unfinished write were a day old. */
  vacuum(): void {
    const { folders, log = [] } = this.table ?? {}
    for (const writer of folders?.keys() ?? []) if (!log.includes(writer)) folders?.delete(writer)
  }
}

/** @returns the outcome of each writer that has not crashed */
function play(seed: number, faultRate: number): string[] {
  const random = seededRandom(seed)
  const happens = (rate: number): boolean => random.next() < rate * faultRate
  const world = new World()
  const writers: Writer[] = []
  const delayed: (() => void)[] = []
  const running = (): Writer[] => writers.filter(({ effect }) => effect !== undefined && 'request' in effect)
  while (writers.length < 12 || running().length > 0) {
    if (writers.length < 2 || (writers.length < 12 && random.next() < 0.3)) {
      const machine = new CommitMachine(world.table === undefined)
      writers.push({ base: world.table, isStaged: true, machine, effect: machine.start() })
    }
    if (writers.length < 2) continue
    if (happens(0.05)) world.table = undefined
    if (happens(0.05)) world.vacuum()
    world.isReserved = random.next() < 0.3
    if (happens(0.5)) delayed.splice(Math.floor(random.next() * delayed.length), 1)[0]?.()
    const writer = pick(random, running())
    if (writer?.effect === undefined || !('request' in writer.effect)) continue
    const { request } = writer.effect
    const arrive = (): CommitEvent => world.apply(writer, request)
    const isLost = happens(1)
    if (isLost) pick(random, [() => {}, arrive, () => delayed.push(arrive)])!()
    const event: CommitEvent = isLost
      ? { type: 'failed', error: 'lost', isTransient: random.next() < 0.7 }
      : arrive()
    writer.effect = happens(0.02) ? undefined : writer.machine.step(event)
    writer.machine.assertInvariants()
  }
  for (const arrive of delayed) arrive()

  for (const table of world.tables)
    for (const [version, writer] of table.log.entries()) {
      expect(writer, `seed ${seed}: no gap`).toBeDefined()
      expect(table.folders.has(writer), `seed ${seed}: committed data stay`).toBe(true)
      expect(writer.base === (version === 0 ? undefined : table), `seed ${seed}: its own table`).toBe(true)
    }
  return writers.flatMap(writer => {
    const versions = world.tables.flatMap(({ log }) =>
      log.flatMap((each, at) => (each === writer ? [at] : [])),
    )
    expect(versions.length, `seed ${seed}: at most once`).toBeLessThan(2)
    if (writer.effect === undefined || !('outcome' in writer.effect)) return []
    const { outcome } = writer.effect
    if (outcome.type !== 'unknown')
      expect(versions, `seed ${seed}: ${outcome.type}`).toEqual(
        outcome.type === 'committed' ? [outcome.version] : [],
      )
    return [outcome.type]
  })
}

test('without faults, every writer commits or finds that another has created the table', () => {
  const outcomes = Array.from({ length: 20 }, (_, seed) => play(seed, 0)).flat()
  expect(new Set(outcomes)).toEqual(new Set(['committed', 'taken']))
})

test('with faults, a write takes effect at most once, and its outcome is never wrong', () => {
  const outcomes = Array.from({ length: runs(200, 10_000) }, (_, seed) =>
    play(seed, seed % 2 === 0 ? 0.2 : 0.6),
  ).flat()
  expect(new Set(outcomes)).toEqual(new Set(['committed', 'taken', 'lost', 'failed', 'unknown']))
})

test('a write waits for reservations only once, and makes its own when it keeps losing the race', () => {
  const machine = new CommitMachine(false, true)
  machine.start()
  const next = (event: CommitEvent): unknown => Reflect.get(machine.step(event), 'request')
  expect(next({ type: 'done' })).toEqual({ type: 'validate', heedsReservations: true })
  expect(next({ type: 'reserved' })).toEqual({ type: 'wait' })
  expect(next({ type: 'done' })).toEqual({ type: 'validate', heedsReservations: false })
  const afterLosses = Array.from({ length: COMMIT.dependentRacesMax }, (_, version) => {
    machine.step({ type: 'validated', version })
    return next({ type: 'taken' })
  })
  expect(afterLosses.slice(-2)).toEqual([{ type: 'validate', heedsReservations: false }, { type: 'reserve' }])
})
