/** The client of one build in `iterations`. It runs in the directory of its mesh, and obeys its parent's messages. */
import assert from 'node:assert/strict'
import { pathToFileURL } from 'node:url'
import type { connect } from '../../../src/index.ts'
import { LOOPS, type LoopName } from './cached-loops.ts'

/** Loads the data of a loop, or runs iterations of the one that was loaded last. */
export type Request = { load: LoopName } | { iterations: number }

const [program] = process.argv.slice(2)
assert(program !== undefined)
process.once('disconnect', () => process.exit())
const library: { connect: typeof connect } = await import(new URL('library.js', pathToFileURL(program)).href)
const mesh = await library.connect({ speculation: false })
let iterate: (() => Promise<number>) | undefined

async function serve(request: Request): Promise<void> {
  const answers: number[] = []
  if ('load' in request) iterate = await LOOPS[request.load](mesh)
  else {
    assert(iterate !== undefined)
    while (answers.length < request.iterations) answers.push(await iterate())
  }
  process.send?.(answers)
}

// A failure ends this process with its message.
process.on('message', (request: Request) => void serve(request))
process.send?.([])
