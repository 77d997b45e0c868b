import { expect, test } from 'vitest'
import { below, seededRandom } from '../../../../src/base/random.ts'
import { nextTicket, TURN, TurnMachine } from '../../../../src/sql/delta/commit/turn.machine.ts'
import { runs } from '../../../support/seeds.ts'

const TICK_MS = 20
const BEAT_MS = 1_000
const HOLD_MS = 6_000

interface Writer {
  /** Undefined for an append. */
  ticket: string | undefined
  machine: TurnMachine
  latestTurnMs: number
  wakesMs: number
  diesMs: number
  /** When its turn came. */
  turnMs?: number
}

/** Writers arrive at random. Those with a ticket hold their turn for longer than the silence that is tolerated. */
function play(seed: number): void {
  const random = seededRandom(seed)
  const beats = new Map<string, number>()
  const names = (): string[] => ['_last_checkpoint', ...Array.from(beats, entry => entry.join('.'))]
  const writers = new Set<Writer>()
  let arrivals = 0
  for (let nowMs = 0; arrivals < 12 || writers.size > 0; nowMs += TICK_MS) {
    if (arrivals < 12 && random.next() < 0.02) {
      const ticket = random.next() < 0.5 ? nextTicket(names(), `${below(random, 2 ** 30)}`) : undefined
      const diesMs = random.next() < 0.3 ? nowMs + below(random, 2 * HOLD_MS) : Infinity
      // Those before it may each hold the table, and then die.
      const latestTurnMs = nowMs + beats.size * (HOLD_MS + TURN.silenceMaxMs + 3 * TURN.pauseMaxMs)
      writers.add({ ticket, machine: new TurnMachine(ticket), latestTurnMs, wakesMs: nowMs, diesMs })
      if (ticket !== undefined) beats.set(ticket, 0)
      arrivals++
    }
    for (const writer of writers) {
      const { ticket, turnMs } = writer
      const isDone = turnMs !== undefined && (ticket === undefined || nowMs >= turnMs + HOLD_MS)
      if (isDone && ticket !== undefined) beats.delete(ticket)
      if (isDone || nowMs >= writer.diesMs) writers.delete(writer)
      else if (ticket !== undefined && nowMs % BEAT_MS === 0) beats.set(ticket, beats.get(ticket)! + 1)
      if (!writers.has(writer) || turnMs !== undefined || nowMs < writer.wakesMs) continue
      const wait = writer.machine.step(names())
      const alive = [...writers].filter(other => other !== writer && other.ticket !== undefined)
      for (const name of wait?.abandoned ?? []) {
        const [abandoned = ''] = name.split('.')
        expect(
          alive.map(other => other.ticket),
          `seed ${seed}: only the dead are removed`,
        ).not.toContain(abandoned)
        beats.delete(abandoned)
      }
      writer.wakesMs = nowMs + (wait?.pauseMs ?? 0)
      if (wait !== undefined) continue
      expect(nowMs, `seed ${seed}: the wait is bounded`).toBeLessThanOrEqual(writer.latestTurnMs)
      writer.turnMs = nowMs
      if (ticket === undefined) continue
      expect(
        alive.filter(other => other.turnMs !== undefined),
        `seed ${seed}: one holder`,
      ).toEqual([])
    }
  }
}

test('reservations take turns, and a dead owner delays the others only briefly', () => {
  for (let seed = 0; seed < runs(20, 2_000); seed++) play(seed)
})

test('a writer does not wait for reservations that were made after it arrived', () => {
  const machine = new TurnMachine(undefined)
  const first = `${nextTicket([], 'b')}.0`
  expect(machine.step([first])).toBeDefined()
  expect(machine.step([`${nextTicket([first], 'a')}.0`])).toBeUndefined()
})

test('a writer stops waiting for a reservation that is renewed for ever', () => {
  const machine = new TurnMachine(undefined)
  let waitedMs = 0
  for (let wait; (wait = machine.step([`${nextTicket([], 'a')}.${waitedMs}`]));) waitedMs += wait.pauseMs
  expect(Math.round(waitedMs / TURN.waitMaxMs)).toBe(1)
})
