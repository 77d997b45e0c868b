import { connect } from 'shoal'
import { chunksOf, type Chunk } from './chunks.ts'
import { embed, loadModel } from './model.ts'

const [documents = 'file:documents'] = process.argv.slice(2)

// One download serves all workers of this machine.
await (await loadModel()).dispose()

await using mesh = await connect()

// Chunks are cheap, so each run makes all of them again. Those of edited and removed documents disappear that way.
await mesh
  .wholeTextFiles(documents)
  .flatMap(([path, document]) => Array.from(chunksOf(document), chunk => ({ path, ...chunk })))
  .saveAsTable('chunks', { mode: 'overwrite', columns: { path: 'VARCHAR', id: 'VARCHAR', text: 'VARCHAR' } })

// Embeddings are expensive, so only the distinct chunks that lack one reach the model.
const distinct = mesh.sql<Chunk>('select distinct id, text from chunks')
let embedded = 0
for await (const batch of mesh.newRows(distinct, { key: 'id', missingIn: 'embeddings', maxRows: 2_000 })) {
  await batch.rows
    .mapBatches(
      async (chunks, model) => {
        const texts = chunks.map(({ text }) => text)
        return (await embed(model, texts)).map((vector, i) => ({ id: chunks[i].id, vector }))
      },
      { batchSize: 32, setup: loadModel, stopAfterFailures: 3 },
    )
    .saveAsTable('embeddings', {
      mode: 'append',
      autoCompact: true,
      columns: { id: 'VARCHAR', vector: 'FLOAT[]' },
    })
  embedded += batch.rowCount
  if (batch.remainingCount > 0) console.log(`${batch.remainingCount} chunks to go`)
}
console.log(`embedded ${embedded} of ${await mesh.table('chunks').count()} chunks`)
