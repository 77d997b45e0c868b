import { deserialize } from 'node:v8'
import { Analyzer } from '../dialect/analyzer.ts'
import { serveQuestions } from '../pglite/serve-questions.ts'
import { ANSWER } from '../request.ts'
import { jsonMessage } from '../wire/encoding.ts'

/** Entry of the analyzer process. Its questions come from the query processes, and the peer only passes them on. */

serveQuestions<Uint8Array>(async () => {
  const analyzer = await Analyzer.open()
  return async question => jsonMessage(ANSWER.head, await analyzer.translate(deserialize(question)))
})
