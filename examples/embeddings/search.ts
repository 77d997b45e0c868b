import { connect } from 'shoal'
import { embed, loadModel } from './model.ts'

const question = process.argv.slice(2).join(' ')
if (question === '') throw new Error('pass a question, as in: node search.ts "How do I fix a flat tyre?"')

const [vector] = await embed(await loadModel(), [question])

await using mesh = await connect()

// The join leaves out the embeddings of chunks that no document has any more.
const nearest = mesh.sql<{ score: number; path: string; text: string }>(
  `select list_cosine_similarity(vector, $1::float[]) as score, path, text
   from chunks join embeddings using (id)
   order by score desc, path
   limit 3`,
  { values: [vector] },
)
for (const { score, path, text } of await nearest.collect())
  console.log(`${score.toFixed(2)} ${path}: ${text}`)
