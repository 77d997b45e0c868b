import { decodeBatches, encodeRows } from '../../../src/rows/index.ts'
import type { Action } from '../../../src/rdd/plan/plan.ts'
import { compete } from './contest.ts'
import { stage, type Job } from './stage.ts'

/** Other jobs through the same executor, so that whatever is shared has seen many shapes. */
async function otherJobs(): Promise<void> {
  for (let i = 0; i < 20; i++) {
    const kind = i % 4
    await stage(job => {
      const source =
        kind === 0
          ? job.range(20_000)
          : job.rows(
              Array.from({ length: 20_000 }, (_, n) =>
                kind === 1 ? `${n}` : kind === 2 ? { n } : [n, `${n}`],
              ),
            )
      job.steps(source, [
        { op: 'map', fn: job.fn((x: unknown) => ({ x, i: 1 })) },
        { op: 'filter', fn: job.fn((x: { x: unknown }) => x.x !== 7) },
        { op: 'flatMap', fn: job.fn((x: unknown) => [x, x]) },
      ])
      return { kind: 'reduce', fn: job.fn((a: unknown) => a) }
    })()
  }
}

const sumOf = (job: Job): Action => ({ kind: 'reduce', fn: job.fn((a: number, b: number) => a + b) })

/** The chains, each through the engine and as a person would write it for one thread. */
function chains(): Record<string, [() => Promise<unknown>, () => unknown, number]> {
  const count = 10_000_000
  const records = Array.from({ length: 500_000 }, (_, i) => ({ id: i, price: (i % 1000) / 8, tags: i % 3 }))
  const strings = Array.from({ length: 300_000 }, (_, i) => `user${i % 977} did ${i % 13} things`)
  return {
    'range map filter reduce': [
      stage(job => {
        job.steps(job.range(count), [
          { op: 'map', fn: job.fn((x: number) => x * x) },
          { op: 'filter', fn: job.fn((x: number) => x % 2 === 1) },
        ])
        return sumOf(job)
      }),
      () => {
        let sum = 0
        for (let i = 0; i < count; i++) {
          const square = i * i
          if (square % 2 === 1) sum += square
        }
        return sum
      },
      0.9,
    ],
    'records, 5 operators': [
      stage(job => {
        job.steps(job.rows(records), [
          { op: 'filter', fn: job.fn((r: { price: number }) => r.price > 10) },
          {
            op: 'map',
            fn: job.fn((r: { id: number; price: number; tags: number }) => ({
              id: r.id,
              gross: r.price * 1.19,
              tags: r.tags,
            })),
          },
          { op: 'filter', fn: job.fn((r: { tags: number }) => r.tags !== 1) },
          {
            op: 'map',
            fn: job.fn((r: { id: number; gross: number }) => ({ key: r.id % 10, gross: r.gross })),
          },
          { op: 'map', fn: job.fn((r: { key: number; gross: number }) => r.key * r.gross) },
        ])
        return sumOf(job)
      }),
      ((bytes: Uint8Array) => () => {
        let sum = 0
        for (const batch of decodeBatches(bytes)) {
          for (let i = 0; i < batch.length; i++) {
            const { id, price, tags } = batch[i] as (typeof records)[number]
            if (!(price > 10)) continue
            const a = { id, gross: price * 1.19, tags }
            if (a.tags === 1) continue
            const b = { key: a.id % 10, gross: a.gross }
            sum += b.key * b.gross
          }
        }
        return sum
      })(encodeRows(records)),
      0.85,
    ],
    'strings, 5 operators': [
      stage(job => {
        job.steps(job.rows(strings), [
          { op: 'map', fn: job.fn((s: string) => s.split(' ')) },
          { op: 'filter', fn: job.fn((s: string[]) => s.length === 4) },
          { op: 'map', fn: job.fn((s: string[]) => s[0]!.toUpperCase()) },
          { op: 'filter', fn: job.fn((s: string) => !s.endsWith('7')) },
          { op: 'map', fn: job.fn((s: string) => s.length) },
        ])
        return sumOf(job)
      }),
      ((bytes: Uint8Array) => () => {
        let sum = 0
        for (const batch of decodeBatches(bytes)) {
          for (let i = 0; i < batch.length; i++) {
            const parts = (batch[i] as string).split(' ')
            if (parts.length !== 4) continue
            const upper = parts[0]!.toUpperCase()
            if (!upper.endsWith('7')) sum += upper.length
          }
        }
        return sum
      })(encodeRows(strings)),
      0.9,
    ],
    'flatMap(split) filter map': [
      stage(job => {
        job.steps(job.rows(strings), [
          { op: 'flatMap', fn: job.fn((s: string) => s.split(' ')) },
          { op: 'filter', fn: job.fn((s: string) => s.length > 3) },
          { op: 'map', fn: job.fn((s: string) => s.length) },
        ])
        return sumOf(job)
      }),
      ((bytes: Uint8Array) => () => {
        let sum = 0
        for (const batch of decodeBatches(bytes)) {
          for (let i = 0; i < batch.length; i++) {
            for (const word of (batch[i] as string).split(' ')) if (word.length > 3) sum += word.length
          }
        }
        return sum
      })(encodeRows(strings)),
      0.9,
    ],
  }
}

/** Chains of operators, in a new engine and in one that has seen other jobs. */
export async function loops(): Promise<void> {
  for (const phase of ['fresh', 'after 20 jobs']) {
    if (phase !== 'fresh') await otherJobs()
    for (const [name, [ours, hand, target]] of Object.entries(chains())) {
      await compete({
        name: `${name}, ${phase}`,
        targets: { 'hand-written loop': target },
        contenders: [
          { name: 'engine', run: ours },
          { name: 'hand-written loop', run: hand },
        ],
        rounds: 7,
      })
    }
  }
}
