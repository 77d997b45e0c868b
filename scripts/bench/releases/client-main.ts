/** The client of one build in `regressions`. It runs in the directory of its mesh, and obeys its parent's messages. */
import assert from 'node:assert/strict'
import { pathToFileURL } from 'node:url'
import type { connect } from '../../../src/index.ts'
import { JOBS } from './jobs.ts'

export interface Request {
  name: string
  step: 'prepare' | 'run' | 'answer'
  round: number
}

const [program, inputs] = process.argv.slice(2)
assert(program !== undefined && inputs !== undefined)
process.once('disconnect', () => process.exit())
const library: { connect: typeof connect } = await import(new URL('library.js', pathToFileURL(program)).href)
const mesh = await library.connect()
const context = { mesh, program, inputs }

// Start the workers and load DuckDB in them, or that would be charged to whichever job first reaches each one.
await mesh
  .range(0, 1_200, 1, 12)
  .map(id => ({ id }))
  .saveAsParquet('/warm-up')
await mesh
  .sql(`select id % 100, count(*) from '/warm-up' group by 1`, {
    tuning: { parts: 12, wholeBytes: 0, mergeRows: 0 },
  })
  .collect()

async function serve({ name, step, round }: Request): Promise<void> {
  const job = JOBS.find(each => each.name === name)
  assert(job !== undefined)
  const result = await job[step]?.({ ...context, round })
  const isAnswer = step === (job.answer === undefined ? 'run' : 'answer')
  process.send?.([isAnswer ? result : undefined])
}

// A failure ends this process with its message, and the parent names the job.
process.on('message', (request: Request) => void serve(request))
process.send?.([])
