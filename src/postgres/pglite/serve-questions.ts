import { watchThisProcess } from '../../node/child-processes.ts'
import { POSTGRES } from '../config.ts'
import { PostgresError } from '../errors.ts'
import { ANSWER } from '../request.ts'
import { jsonMessage } from '../wire/encoding.ts'

export type FromPglite = 'started' | { answer: Uint8Array; residentBytes: number }

type Answerer<Question> = (question: Question) => Promise<Buffer>

/** The child's end of a `PgliteProcess`. It gets one question at a time, and never the mesh key. */
export function serveQuestions<Question>(open: () => Promise<Answerer<Question>>): void {
  watchThisProcess(POSTGRES.pgliteMemoryBytes)
  const opening = open()
  // If it has failed, each question gets that error.
  void Promise.allSettled([opening]).then(() => send('started'))
  process.on('message', (question: Question) => {
    void opening
      .then(answer => answer(question))
      .catch(errorAnswer)
      .then(answer => send({ answer, residentBytes: process.memoryUsage.rss() }))
  })
}

function send(message: FromPglite): void {
  process.send?.(message)
}

function errorAnswer(error: unknown): Buffer {
  if (error instanceof PostgresError) return jsonMessage(ANSWER.error, error.fields)
  // The database may be in any state now.
  console.error(error instanceof Error ? error.message : error)
  process.exit(1)
}
