import { Matrix, solve } from 'ml-matrix'
import type { RDD } from 'shoal'
import { featuresOf, type Example } from './features.ts'

/** The features and an intercept. */
const SIZE = 5
const STEPS_MAX = 20

/** Plain arrays, because partial sums travel as rows, and a row's `Matrix` would need `registerClass`. */
interface Sums {
  gradient: number[]
  /** Row by row. */
  hessian: number[]
}

/** The probability that a flight is late. */
export function probability(weights: Matrix, example: Example): number {
  const logOdds = featuresOf(example).reduce(
    (sum, x, i) => sum + x * weights.get(i + 1, 0),
    weights.get(0, 0),
  )
  return 1 / (1 + Math.exp(-logOdds))
}

/** Logistic regression by Newton's method. In each step the peers sum over their rows, and the program solves for the change. */
export async function fitRegression(examples: RDD<Example>): Promise<Matrix> {
  const zero: Sums = { gradient: Array(SIZE).fill(0), hessian: Array(SIZE * SIZE).fill(0) }
  const weights = Matrix.zeros(SIZE, 1)
  for (let step = 0; step < STEPS_MAX; step++) {
    const { gradient, hessian } = await examples.treeAggregate(
      zero,
      (sums, example) => addExample(sums, example, weights),
      (a, b) => ({ gradient: plus(a.gradient, b.gradient), hessian: plus(a.hessian, b.hessian) }),
    )
    const change = solve(Matrix.from1DArray(SIZE, SIZE, hessian), Matrix.columnVector(gradient))
    weights.add(change)
    if (change.norm() < 1e-4) return weights
  }
  throw new Error(`the regression has not converged in ${STEPS_MAX} steps`)
}

function addExample(sums: Sums, example: Example, weights: Matrix): Sums {
  const x = [1, ...featuresOf(example)]
  const p = probability(weights, example)
  for (let i = 0; i < SIZE; i++) {
    sums.gradient[i]! += (example.late - p) * x[i]!
    for (let j = 0; j < SIZE; j++) sums.hessian[i * SIZE + j]! += p * (1 - p) * x[i]! * x[j]!
  }
  return sums
}

function plus(a: number[], b: number[]): number[] {
  return a.map((value, i) => value + b[i]!)
}
