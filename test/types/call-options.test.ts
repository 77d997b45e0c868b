import { expectTypeOf, test } from 'vitest'
import type { AsyncOptions, BatchOptions, CallContext, RDD } from '../../src/index.ts'

type MapOptions = Parameters<RDD<number>['mapAsync']>[1]
type FlatOptions = Parameters<RDD<number>['flatMapAsync']>[1]
type ForEachOptions = Parameters<RDD<number>['forEachAsync']>[1]
type BatchesOptions = Parameters<RDD<number>['mapBatches']>[1]

test('options whose type was taken from a signature do not change the rows', () => {
  const firstOf = async (ids: RDD<number>, options: MapOptions) =>
    (await ids.mapAsync(async n => ({ n }), options).first()).n
  expectTypeOf(firstOf).returns.resolves.toEqualTypeOf<number>()

  const results = (ids: RDD<number>, map: MapOptions, flat: FlatOptions, batches: BatchesOptions) => ({
    spread: ids.mapAsync(async n => n, { ...map, retries: 2 }),
    flat: ids.flatMapAsync(async n => [n], flat),
    batches: ids.mapBatches(rows => rows, batches),
    withSetup: ids.mapBatches((rows, factor) => rows.map(n => n * factor), {
      ...batches,
      setup: async () => 2,
    }),
  })
  expectTypeOf(results).returns.toEqualTypeOf<
    Record<'spread' | 'flat' | 'batches' | 'withSetup', RDD<number>>
  >()
})

test('such options fit other operators and other RDDs', () => {
  const results = (words: RDD<string>, map: MapOptions, each: ForEachOptions, batches: BatchesOptions) => {
    void words.forEachAsync(word => word.length, map)
    void words.forEachAsync(word => word.length, each)
    return [
      words.mapAsync(async word => word.length, map),
      words.mapAsync(async word => word.length, each),
      words.flatMapAsync(async word => [word.length], map),
      words.mapBatches(rows => [rows.length], batches),
    ]
  }
  expectTypeOf(results).returns.toEqualTypeOf<RDD<number>[]>()
})

test('an onError of a known type adds its rows', () => {
  const options: MapOptions = { onError: (_, n) => n.toFixed() }
  const results = (ids: RDD<number>, optional: { onError?: () => null }) => ({
    spread: ids.mapAsync(async n => n, { ...options, onError: () => null }),
    optional: ids.mapAsync(async n => n, optional),
    stated: ids.mapAsync<number, null>(async n => n, { onError: () => null }),
    flat: ids.flatMapAsync(async n => [n], { onError: (_, n) => [n > 0 ? n : null] }),
    batches: ids.mapBatches(rows => rows, { onError: (_, rows) => rows.map(() => null) }),
  })
  expectTypeOf(results).returns.toEqualTypeOf<
    Record<'spread' | 'optional' | 'stated' | 'flat' | 'batches', RDD<number | null>>
  >()
  const orElse = <E extends object>(ids: RDD<number>, onError: () => E): RDD<number | E> =>
    ids.mapAsync(async n => n, { onError })
  expectTypeOf(orElse<Date>).returns.toEqualTypeOf<RDD<number | Date>>()
})

test('the options have names', () => {
  const plain: AsyncOptions = { retries: 2, concurrency: 4 }
  const orText: AsyncOptions<number, string> = { onError: (_, n) => n.toFixed() }
  const model: BatchOptions<Set<number>, number, null[]> = {
    setup: () => new Set([1]),
    onError: () => [null],
  }
  const call = async (_: number, { signal }: CallContext) => signal.aborted
  const results = (ids: RDD<number>) => ({
    plain: ids.mapAsync(async n => n, plain),
    orText: ids.mapAsync(async n => n, orText),
    model: ids.mapBatches((rows, known) => rows.map(n => known.has(n)), model),
    timed: ids.mapAsync(call, { ...plain, timeoutMs: 1 }),
  })
  expectTypeOf(results).returns.toEqualTypeOf<{
    plain: RDD<number>
    orText: RDD<number | string>
    model: RDD<boolean | null>
    timed: RDD<boolean>
  }>()
})

test('wrong options are still refused', () => {
  const wrong = (ids: RDD<number>, options: MapOptions) => {
    // @ts-expect-error there is no such option
    ids.mapAsync(async n => n, { retries: 1, concurency: 2 })
    // @ts-expect-error retries is a number
    ids.mapAsync(async n => n, { ...options, retries: '2' })
    // @ts-expect-error onError gets a number
    ids.mapAsync(async n => n, { onError: (_: unknown, word: string) => word })
    // @ts-expect-error onError of flatMapAsync returns an iterable
    ids.flatMapAsync(async n => [n], { onError: () => 1 })
  }
  expectTypeOf(wrong).returns.toBeVoid()
})
