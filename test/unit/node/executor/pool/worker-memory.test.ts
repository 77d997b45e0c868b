import { expect, test } from 'vitest'
import {
  WorkerMemoryMachine,
  type MemorySample,
} from '../../../../../src/node/executor/pool/worker-memory.machine.ts'

const quiet: MemorySample = { peerBytes: 0, availableBytes: 10_000, idle: [] }

function two(): WorkerMemoryMachine {
  const memory = new WorkerMemoryMachine({ bytesMax: 1_000, workers: 2, reserveBytes: 500 })
  memory.ready(0, 100)
  memory.ready(1, 100)
  return memory
}

function looks(memory: WorkerMemoryMachine, count: number, look = quiet): string[] {
  return Array.from({ length: count }, () => memory.check(look).type)
}

test("the limit excludes the idle baseline of workers, and includes the peer's own usage", () => {
  const memory = two()
  memory.resident(0, 600)
  expect(memory.check(quiet)).toEqual({ type: 'fine' })
  expect(memory.check({ ...quiet, peerBytes: 400 })).toEqual({ type: 'short' })
})

test('a small excess is tolerated for a few samples, then the largest worker is killed', () => {
  const memory = two()
  memory.resident(0, 800)
  memory.resident(1, 500)
  expect(looks(memory, 4)).toEqual(['short', 'short', 'short', 'short'])
  expect(memory.check(quiet)).toEqual({ type: 'over', worker: 0, heldBytes: 700 })
  memory.gone(0)
  expect(memory.check(quiet)).toEqual({ type: 'fine' })
})

test('no worker is killed if garbage collection removes the excess in time', () => {
  const memory = two()
  for (let round = 0; round < 5; round++) {
    memory.resident(0, 1_200)
    expect(looks(memory, 4)).toEqual(['short', 'short', 'short', 'short'])
    memory.resident(0, 300)
    expect(memory.check(quiet)).toEqual({ type: 'fine' })
  }
})

test('a large excess kills the worker immediately', () => {
  const memory = two()
  memory.resident(1, 1_400)
  expect(memory.check(quiet)).toEqual({ type: 'over', worker: 1, heldBytes: 1_300 })
})

test('when the machine is low on memory, the largest worker is killed, unless it uses little', () => {
  const starved = { ...quiet, availableBytes: 100 }
  const memory = two()
  memory.resident(0, 200)
  expect(looks(memory, 10, starved)).toEqual(Array<string>(10).fill('short'))
  memory.resident(0, 500)
  expect(memory.check(starved)).toEqual({ type: 'over', worker: 0, heldBytes: 400 })
})

test('idle workers are killed before a larger busy one, if that frees enough memory', () => {
  const memory = two()
  memory.ready(2, 100)
  memory.resident(0, 1_000)
  memory.resident(1, 300)
  memory.resident(2, 340)
  const look = { ...quiet, idle: [1, 2] }
  expect(memory.check(look)).toEqual({ type: 'over', worker: 2, heldBytes: 240 })
  memory.resident(0, 1_200)
  expect(memory.check(look)).toEqual({ type: 'over', worker: 0, heldBytes: 1_100 })
})
