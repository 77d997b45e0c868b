import { invalid } from '../../lineage/arguments.ts'

/** Estimators with confidence intervals, from a subset of the partitions. */

/** The estimate of an approximate action, with its confidence interval. */
export interface BoundedNumber {
  /** The estimate. */
  mean: number
  /** The lower bound of the interval. */
  low: number
  /** The upper bound of the interval. */
  high: number
  /** The probability that the true value is in the interval. */
  confidence: number
  /** Whether all partitions finished in time. Then `mean`, `low` and `high` are the exact value. */
  isFinal: boolean
}

/** The number of finished partitions, their total, and the requested confidence. */
export interface Coverage {
  partitions: number
  of: number
  confidence: number
}

export interface SampleStats {
  count: number
  mean: number
  sampleVariance: number
}

/** Above this sample size, the normal distribution approximates Student's well enough. */
const NORMAL_FROM = 100

export function boundedCount(count: number, seen: Coverage): BoundedNumber {
  if (seen.partitions === seen.of) return exactly(count, seen)
  if (seen.partitions === 0) return unknown(seen, 0)
  const share = seen.partitions / seen.of
  const mean = (count + 1 - share) / share
  const deviation = Math.sqrt(((count + 1) * (1 - share)) / share ** 2)
  return around(mean, deviation * normalQuantile((1 + seen.confidence) / 2), seen, count)
}

export function boundedMean(numbers: SampleStats, seen: Coverage): BoundedNumber {
  if (seen.partitions === seen.of) return exactly(numbers.mean, seen)
  if (numbers.count <= 1) return unknown(seen, Number.NEGATIVE_INFINITY, numbers.mean)
  const deviation = Math.sqrt(numbers.sampleVariance / numbers.count)
  return around(numbers.mean, deviation * criticalValue(numbers.count, seen.confidence), seen)
}

export function boundedSum(numbers: SampleStats & { sum: number }, seen: Coverage): BoundedNumber {
  if (seen.partitions === seen.of) return exactly(numbers.sum, seen)
  if (numbers.count <= 1) return unknown(seen, Number.NEGATIVE_INFINITY, numbers.sum)
  const share = seen.partitions / seen.of
  const meanVariance = numbers.sampleVariance / numbers.count
  const count = (numbers.count + 1 - share) / share
  const countVariance = ((numbers.count + 1) * (1 - share)) / share ** 2
  const variance =
    numbers.mean ** 2 * countVariance + count ** 2 * meanVariance + meanVariance * countVariance
  return around(
    numbers.mean * count,
    Math.sqrt(variance) * criticalValue(numbers.count, seen.confidence),
    seen,
  )
}

export function checkApproximation(operator: string, timeoutMs: number, confidence: number): void {
  if (!(timeoutMs >= 0))
    throw invalid(`${operator}(): the time must be milliseconds from 0 on, not ${timeoutMs}`)
  if (!(confidence >= 0 && confidence <= 1)) {
    throw invalid(`${operator}(): the confidence must be from 0 to 1, not ${confidence}`)
  }
}

function exactly(value: number, { confidence }: Coverage): BoundedNumber {
  return { mean: value, low: value, high: value, confidence, isFinal: true }
}

function unknown({ confidence }: Coverage, low: number, mean = 0): BoundedNumber {
  return { mean, low, high: Number.POSITIVE_INFINITY, confidence, isFinal: false }
}

function around(
  mean: number,
  distance: number,
  { confidence }: Coverage,
  least = Number.NEGATIVE_INFINITY,
): BoundedNumber {
  // Certainty needs all partitions, even if the sample has no variance.
  const reach = confidence === 1 ? Number.POSITIVE_INFINITY : distance
  return { mean, low: Math.max(least, mean - reach), high: mean + reach, confidence, isFinal: false }
}

/** The two-sided critical value for a sample of size `count`. */
function criticalValue(count: number, confidence: number): number {
  const quantile = normalQuantile((1 + confidence) / 2)
  if (count > NORMAL_FROM) return quantile
  return studentFromNormal(quantile, count - 1)
}

/** Quantile of the normal distribution (Acklam's rational approximation: nine digits). */
export function normalQuantile(probability: number): number {
  if (probability <= 0) return Number.NEGATIVE_INFINITY
  if (probability >= 1) return Number.POSITIVE_INFINITY
  if (probability > 0.5) return -normalQuantile(1 - probability)
  if (probability < 0.02425) {
    const root = Math.sqrt(-2 * Math.log(probability))
    return polynomial(TAIL_ABOVE, root) / (polynomial(TAIL_BELOW, root) * root + 1)
  }
  const distance = probability - 0.5
  const square = distance ** 2
  return (polynomial(CENTRE_ABOVE, square) * distance) / (polynomial(CENTRE_BELOW, square) * square + 1)
}

const CENTRE_ABOVE = [
  -39.69683028665376, 220.9460984245205, -275.9285104469687, 138.357751867269, -30.66479806614716,
  2.506628277459239,
]
const CENTRE_BELOW = [
  -54.47609879822406, 161.5858368580409, -155.6989798598866, 66.80131188771972, -13.28068155288572,
]
const TAIL_ABOVE = [
  -0.007784894002430293, -0.3223964580411365, -2.400758277161838, -2.549732539343734, 4.374664141464968,
  2.938163982698783,
]
const TAIL_BELOW = [0.007784695709041462, 0.3224671290700398, 2.445134137142996, 3.754408661907416]

/** Highest power first. */
function polynomial(factors: readonly number[], x: number): number {
  return factors.reduce((sum, factor) => sum * x + factor, 0)
}

/** Student's quantile from the normal one: exact for 1 and 2 degrees of freedom, else Cornish and Fisher's series. */
function studentFromNormal(z: number, freedom: number): number {
  const p = normalCdf(z)
  if (freedom === 1) return Math.tan(Math.PI * (p - 0.5))
  if (freedom === 2) return (2 * p - 1) / Math.sqrt(2 * p * (1 - p))
  const [z3, z5, z7] = [z ** 3, z ** 5, z ** 7]
  return (
    z +
    (z3 + z) / (4 * freedom) +
    (5 * z5 + 16 * z3 + 3 * z) / (96 * freedom ** 2) +
    (3 * z7 + 19 * z5 + 17 * z3 - 15 * z) / (384 * freedom ** 3)
  )
}

/** The standard normal CDF (Abramowitz and Stegun 7.1.26: seven digits). */
function normalCdf(z: number): number {
  const x = Math.abs(z) / Math.SQRT2
  const t = 1 / (1 + 0.3275911 * x)
  const tail =
    polynomial([1.061405429, -1.453152027, 1.421413741, -0.284496736, 0.254829592, 0], t) * Math.exp(-x * x)
  return z >= 0 ? 1 - tail / 2 : tail / 2
}
