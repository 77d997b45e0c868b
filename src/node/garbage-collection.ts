import { flushCompileCache } from 'node:module'
import { setFlagsFromString } from 'node:v8'

let isTuned = false

/**
 * Tunes the garbage collector of a process that passes bytes on. Call it before a worker starts, but after the program is loaded:
 * V8 refuses code that was compiled under other flags, so processes would throw each other's code out of the cache.
 *
 * Records, frames and chunks die young, but live outside V8's heap: its young generation fills slowly, so that they wait
 * for collections of the whole heap, which their weight then sets off every few megabytes. Collected while they are
 * few, an encrypted stream costs a third less CPU and is up to twice as fast, and a peer holds less memory. Workers
 * run user code, which wants room: their young generation starts at the size that it would grow to.
 *
 * A collection of the whole heap is due when heap and bytes outside of it have grown by a part of what lives in the heap, and that is
 * little: a shuffle of some hundred megabytes had twenty of them a second, which took a third of all CPU. So they may grow by more.
 *
 * @param memoryBytes What the peer may take. @default as much as there is
 */
export function tuneForStreams(memoryBytes = Infinity): void {
  if (isTuned) return
  isTuned = true
  flushCompileCache()
  setFlagsFromString('--semi-space-growth-factor=1')
  setFlagsFromString(`--min-semi-space-size=${WORKER_SEMI_SPACE_MIB}`)
  growHeaps(memoryBytes)
}

/** Only lets heaps grow by more, for a process that runs tasks. @param memoryBytes What its peer may take. */
export function growHeaps(memoryBytes: number): void {
  const growingPercent = memoryBytes < SMALL_BYTES ? SMALL_GROWING_PERCENT : GROWING_PERCENT
  setFlagsFromString(`--heap-growing-percent=${growingPercent}`)
}

/** Of what lives, before all of it is collected: as much as V8 allows the heaps of large programs… */
const GROWING_PERCENT = 300
/** …and half of the way there where memory is dear. */
const SMALL_GROWING_PERCENT = 100
const SMALL_BYTES = 2 ** 30

/** V8's own maximum on 64-bit machines. */
const WORKER_SEMI_SPACE_MIB = 16
