import { below, type Random } from '../../base/random.ts'
import { hashNumber, tableMix } from './hashing.ts'

/** Random draws for sampling. Each partition or key has its own sequence, so results do not depend on scheduling. */

/** Derives the seed of a partition or key from a parent seed. */
export function mixedSeed(seed: number, place: number): number {
  return tableMix(Math.imul(tableMix(hashNumber(seed)) ^ Math.imul(place + 1, 0x9e3779b1), 0x85ebca6b))
}

/** Larger means are split, because e^-mean would lose precision and then underflow. */
const POISSON_PIECE = 32

/** Draws from a Poisson distribution with Knuth's product of uniforms. */
export function poissonDraw(random: Random, mean: number): number {
  let count = 0
  for (let rest = mean; rest > 0; rest -= POISSON_PIECE) {
    const limit = Math.exp(-Math.min(rest, POISSON_PIECE))
    for (let product = random.next(); product > limit; product *= random.next()) count++
  }
  return count
}

/**
 * Draws `count` uniform indexes from [0, total), with their multiplicities. Without replacement it uses Floyd's
 * algorithm.
 */
export function drawPositions(
  random: Random,
  count: number,
  total: number,
  withReplacement: boolean,
): Map<number, number> {
  const drawn = new Map<number, number>()
  if (total === 0) return drawn
  if (withReplacement) {
    for (let i = 0; i < count; i++) {
      const place = below(random, total)
      drawn.set(place, (drawn.get(place) ?? 0) + 1)
    }
    return drawn
  }
  for (let last = Math.max(0, total - count); last < total; last++) {
    const place = below(random, last + 1)
    drawn.set(drawn.has(place) ? last : place, 1)
  }
  return drawn
}
