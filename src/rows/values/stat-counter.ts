/** The result of `rdd.stats()`. */
export interface Stats {
  /** The number of elements. */
  count: number
  /** Their sum; 0 for an empty RDD. */
  sum: number
  /** The arithmetic mean; 0 for an empty RDD, as in PySpark. */
  mean: number
  /** The smallest element; Infinity for an empty RDD. */
  min: number
  /** The largest element; -Infinity for an empty RDD. */
  max: number
  /** The population variance, which divides by the count; NaN for an empty RDD. */
  variance: number
  /** The square root of `variance`. */
  stdev: number
  /** The sample variance, which divides by the count − 1; NaN for fewer than two elements. */
  sampleVariance: number
  /** The square root of `sampleVariance`. */
  sampleStdev: number
}

/** The partial result of a partition. `m2` is the sum of squared deviations from the mean. */
export type StatSummary = readonly [
  count: number,
  sum: number,
  mean: number,
  m2: number,
  min: number,
  max: number,
]

/** Running statistics in one pass without cancellation: Welford's update, and the merge of Chan, Golub and LeVeque. */
export class StatCounter {
  #count = 0
  #sum = 0
  #mean = 0
  #m2 = 0
  #min = Number.POSITIVE_INFINITY
  #max = Number.NEGATIVE_INFINITY

  add(value: number): void {
    this.#count++
    this.#sum += value
    const delta = value - this.#mean
    this.#mean += delta / this.#count
    this.#m2 += delta * (value - this.#mean)
    this.#min = Math.min(this.#min, value)
    this.#max = Math.max(this.#max, value)
  }

  merge([count, sum, mean, m2, min, max]: StatSummary): void {
    if (count === 0) return
    const total = this.#count + count
    const delta = mean - this.#mean
    this.#m2 += m2 + (delta * delta * this.#count * count) / total
    // Exact if this side is empty. The weighted form avoids overflow and cancellation.
    this.#mean = this.#count === 0 ? mean : this.#mean + (delta * count) / total
    this.#count = total
    this.#sum += sum
    this.#min = Math.min(this.#min, min)
    this.#max = Math.max(this.#max, max)
  }

  summary(): StatSummary {
    return [this.#count, this.#sum, this.#mean, this.#m2, this.#min, this.#max]
  }

  /** Without values: mean and sum 0, min ∞, max −∞, the rest NaN, as in PySpark. */
  stats(): Stats {
    const variance = this.#count === 0 ? Number.NaN : this.#m2 / this.#count
    const sampleVariance = this.#count <= 1 ? Number.NaN : this.#m2 / (this.#count - 1)
    return {
      count: this.#count,
      sum: this.#sum,
      // sum / count is what users expect, and exact for integers. The running mean covers overflow.
      mean: Number.isFinite(this.#sum) && this.#count > 0 ? this.#sum / this.#count : this.#mean,
      min: this.#min,
      max: this.#max,
      variance,
      stdev: Math.sqrt(variance),
      sampleVariance,
      sampleStdev: Math.sqrt(sampleVariance),
    }
  }
}
