import { watchThisProcess } from '../../node/child-processes.ts'
import { POSTGRES } from '../config.ts'
import { PostgresError } from '../errors.ts'
import { ANSWER, type CatalogQuestion } from '../request.ts'
import { jsonMessage } from '../wire/encoding.ts'
import { CatalogDatabase } from './catalog-database.ts'

/** Entry of a catalog process, whose argument is its user. It gets one question at a time, and never the mesh key. */

watchThisProcess(POSTGRES.catalogMemoryBytes)

let database: CatalogDatabase | undefined

async function answer(question: CatalogQuestion): Promise<Buffer> {
  try {
    database ??= await CatalogDatabase.open(process.argv[2]!)
    return await database.answer(question)
  } catch (error) {
    if (error instanceof PostgresError) return jsonMessage(ANSWER.error, error.fields)
    // The database may be in any state now.
    console.error(error instanceof Error ? error.message : error)
    process.exit(1)
  }
}

process.on(
  'message',
  (question: CatalogQuestion) => void answer(question).then(bytes => process.send?.(bytes)),
)
