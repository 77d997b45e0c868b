import { connect } from 'shoal'
import { auc } from './auc.ts'
import { featuresOf, splitExamples, type Flight } from './features.ts'
import { searchForest } from './forest.ts'
import { fitRegression, probability } from './regression.ts'

/** A small file is read as one partition, which one worker would compute alone. */
const PARTITIONS = 6

const [input = '/flights.parquet', output = 'flight_predictions'] = process.argv.slice(2)

await using mesh = await connect({ integers: 'number' })

const flights = mesh.read.parquet<Flight>(input)
await flights.select('delay', 'distance').summary().show()

const { training, validation, test } = splitExamples(flights)

const weights = await fitRegression(training.rdd.repartition(PARTITIONS).cache())
const printed = weights.to1DArray().map(weight => weight.toFixed(3))
console.log(`weights of the regression: ${printed.join(', ')}`)

const forest = mesh.broadcast(await searchForest(mesh, training, validation))

await test.rdd
  .repartition(PARTITIONS)
  .mapBatches(rows => {
    const scores = forest.value.predict(rows.map(featuresOf))
    return rows.map((row, i) => ({ ...row, regression: probability(weights, row), forest: scores[i]! }))
  })
  .saveAsTable(output, { mode: 'overwrite' })

const predictions = mesh.read.table<{ late: number; regression: number; forest: number }>(output)
for (const model of ['regression', 'forest'] as const) {
  const scored = predictions.select(e => ({ late: e.late, score: e[model] }))
  console.log(`${model}: test AUC ${(await auc(mesh, scored)).toFixed(3)}`)
}
console.log(`saved ${await predictions.count()} predictions in ${output}`)
