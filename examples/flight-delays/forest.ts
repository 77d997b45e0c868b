import { RandomForestRegression } from 'ml-random-forest'
import type { DataFrame, Mesh } from 'shoal'
import { featuresOf, type Example } from './features.ts'

const SETTINGS = [2, 4].flatMap(maxDepth => [10, 40].map(minNumSamples => ({ maxDepth, minNumSamples })))

/** The library fits in one thread, and its time grows with the square of the rows. */
const TRAINING_ROWS = 600
const VALIDATION_ROWS = 10_000

/** Fits a forest for each setting, in a task of its own, and returns the best on the validation rows. */
export async function searchForest(
  mesh: Mesh,
  training: DataFrame<Example>,
  validation: DataFrame<Example>,
): Promise<RandomForestRegression> {
  const samples = mesh.broadcast({
    fitted: await sampleOf(training, TRAINING_ROWS),
    held: await sampleOf(validation, VALIDATION_ROWS),
  })
  const trials = await mesh
    .parallelize(SETTINGS, SETTINGS.length)
    .map(treeOptions => {
      const { fitted, held } = samples.value
      const forest = new RandomForestRegression({ nEstimators: 20, treeOptions, seed: 7, noOOB: true })
      const labels = fitted.map(({ late }) => late)
      forest.train(fitted.map(featuresOf), labels)
      const scores = forest.predict(held.map(featuresOf))
      const error = held.reduce((sum, { late }, i) => sum + (scores[i]! - late) ** 2, 0) / held.length
      // Rows would lose the package's classes, so the forest returns as text.
      return { treeOptions, error, json: JSON.stringify(forest) }
    })
    .collect()
  samples.destroy()

  for (const { treeOptions, error } of trials)
    console.log(`forest with ${JSON.stringify(treeOptions)}: mean squared error ${error.toFixed(4)}`)
  const best = trials.reduce((a, b) => (b.error < a.error ? b : a))
  return RandomForestRegression.load(JSON.parse(best.json))
}

/** Sorted, because a forest depends on the order of its rows. */
async function sampleOf(examples: DataFrame<Example>, rows: number): Promise<Example[]> {
  const fraction = Math.min(1, rows / (await examples.count()))
  return await examples.sample(fraction, 1).orderBy('date', 'origin', 'destination', 'delay').collect()
}
