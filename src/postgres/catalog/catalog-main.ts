import { serveQuestions } from '../pglite/serve-questions.ts'
import type { CatalogQuestion } from '../request.ts'
import { CatalogDatabase } from './catalog-database.ts'

/** Entry of a catalog process, whose argument is its user. */

serveQuestions<CatalogQuestion>(async () => {
  const database = await CatalogDatabase.open(process.argv[2]!)
  return question => database.answer(question)
})
