import type { Mesh } from '../../../src/index.ts'
import { checksum, NO_REUSE } from '../releases/job.ts'

/** The jobs of `machines` that are no queries. This module imports only types from `src`, so a client loads one build. */

export const ORDERS_CSV = '/orders.csv'
/** For each unit of TPC-H's scale factor. */
const PER_SCALE = { pages: 75_000, pairs: 500_000, iterations: 25_000_000 } as const
const ROUNDS = 8
const ARITHMETIC_TASKS = 8

interface Program {
  /** Only this is measured. @returns the answer, unless the program has `finish` */
  run(mesh: Mesh, scale: number): Promise<unknown>
  /** Reads the answer from what `run` has stored, and deletes that. */
  finish?(mesh: Mesh): Promise<unknown>
}

const add = (a: number, b: number): number => a + b
const FOR_GOOD = { recursive: true, skipTrash: true } as const

export const PROGRAMS = {
  arithmetic: {
    run(mesh, scale) {
      const iterations = scale * PER_SCALE.iterations
      return mesh
        .range(0, ARITHMETIC_TASKS, 1, ARITHMETIC_TASKS)
        .map(seed => {
          let state = seed
          for (let count = 0; count < iterations; count++)
            state = Math.imul(state ^ (state >>> 15), 48_271) + 1
          return state
        })
        .sum()
    },
  },
  load: {
    run: mesh => mesh.execute(`create or replace table loaded as from '${ORDERS_CSV}'`, NO_REUSE),
    async finish(mesh) {
      const answer = await checksum(mesh, 'loaded')
      await mesh.fs.rm('/tables/loaded', FOR_GOOD)
      return answer
    },
  },
  words: {
    run: mesh =>
      mesh
        .textFile(ORDERS_CSV)
        .flatMap(line => line.slice(line.lastIndexOf('#')).split(/[ ,]/))
        .map((word): [string, number] => [word, 1])
        .reduceByKey(add)
        .map(([word, count]) => word.length * count)
        .sum(),
  },
  join: {
    run(mesh, scale) {
      const count = Math.round(scale * PER_SCALE.pairs)
      const left = mesh.range(0, count).map((n): [number, number] => [n, n % 1_000])
      const right = mesh.range(0, count).map((n): [number, number] => [(n * 7_919) % count, n % 7])
      return left
        .join(right)
        .map(([, [a, b]]) => a * b)
        .sum()
    },
  },
  sort: {
    run: mesh =>
      mesh
        .textFile(ORDERS_CSV)
        .sortBy(line => line.slice(-20))
        .saveAsTextFile('/sorted', { overwrite: true, replication: 1 }),
    async finish(mesh) {
      const keys = mesh.textFile('/sorted').map(line => line.slice(-20))
      const answer = [await keys.count(), await keys.take(1_000)]
      await mesh.fs.rm('/sorted', FOR_GOOD)
      return answer
    },
  },
  rounds: {
    async run(mesh, scale) {
      const pages = Math.round(scale * PER_SCALE.pages)
      const links = mesh
        .range(0, pages)
        .map((page): [number, number[]] => [page, [1, 2, 3, 4, 5].map(k => (page * k * 7_919 + k) % pages)])
        .groupByKey()
        .mapValues(lists => [...lists][0]!)
        .cache()
      let ranks = links.mapValues(() => 1)
      for (let round = 0; round < ROUNDS; round++) {
        ranks = links
          .join(ranks)
          .values()
          .flatMap(([targets, rank]) => targets.map((target): [number, number] => [target, rank / 5]))
          .reduceByKey(add)
          .mapValues(sum => 0.15 + 0.85 * sum)
      }
      const total = await ranks.values().sum()
      links.unpersist()
      return total.toPrecision(9)
    },
  },
} satisfies Record<string, Program>

export type ProgramName = keyof typeof PROGRAMS

export function programOf(name: ProgramName): Program {
  return PROGRAMS[name]
}
