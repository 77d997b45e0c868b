/**
 * What all other folders share: ids, errors, deadlines, file content detection, and the ports for clock, randomness,
 * network and logging. It imports nothing else from Shoal.
 *
 * Read first: `errors.ts`, `transport.ts` and `deadline.ts`.
 */
export * from './arrays.ts'
export * from './time/backoff.ts'
export * from './transport/body.ts'
export * from './time/clock.ts'
export * from './time/deadline.ts'
export * from './process/disk-stats.ts'
export * from './content/compression-formats.ts'
export * from './content/decompress-stream.ts'
export * from './content/text-bytes.ts'
export * from './errors.ts'
export * from './fallbacks.ts'
export * from './ids.ts'
export * from './logger.ts'
export * from './maps.ts'
export * from './process/module-url.ts'
export * from './neighbour-rings.ts'
export * from './time/overload.ts'
export * from './parallel.ts'
export * from './random.ts'
export type * from './revision.ts'
export * from './resources.ts'
export * from './time/retries.ts'
export * from './transport/single-write.ts'
export * from './submachine.ts'
export * from './process/sync-directory.ts'
export * from './transport/transport.ts'
export * from './time/waiters.ts'
export * from './transport/wire.ts'
