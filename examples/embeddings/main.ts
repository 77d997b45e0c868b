import { connect } from 'shoal'
import { embed, loadModel, type Sentence } from './model.ts'

const [input = 'file:sentences.jsonl', output = '/vectors'] = process.argv.slice(2)

await using mesh = await connect({ runtimeEnv: { files: ['models/**'] } })

await mesh
  .jsonLines<Sentence>(input, { minPartitions: 12, mode: 'dropMalformed', maxErrors: 100 })
  .mapBatches((rows, model) => embed(model, rows), { batchSize: 32, setup: () => loadModel() })
  .saveAsParquet(output, { mode: 'overwrite', columns: { id: 'INT32', text: 'STRING', vector: 'FLOAT[]' } })

// The nearest neighbour of each of the first ten sentences.
const neighbours = mesh.sql<{ text: string; nearest: string }>(
  `select a.text, arg_max(b.text, list_cosine_similarity(a.vector, b.vector)) as nearest
   from (from vectors order by id limit 10) a join vectors b on a.id <> b.id
   group by a.id, a.text
   order by a.id`,
  { tables: { vectors: output } },
)
for (const { text, nearest } of await neighbours.collect()) console.log(`${text} → ${nearest}`)
