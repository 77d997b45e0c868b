/** Runs a release's own engine of `peers` on that release's Node. The argument is the folder of its sources. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { serve } from '../machines/host-process.ts'
import type { Engine } from './engine.ts'
import type { startShoal } from './shoal-engine.ts'
import type { Order } from './workloads.ts'

export type Request = { kind: 'start' | 'stop' } | { kind: 'run'; order: Order }

const released: { startShoal: typeof startShoal } = await import(
  pathToFileURL(join(process.argv[2]!, 'scripts/bench/peers/shoal-engine.ts')).href
)
let engine: Engine

serve(async (request: Request) => {
  if (request.kind === 'run') return await engine.run(request.order)
  if (request.kind === 'start') engine = await released.startShoal(1)
  else await engine[Symbol.asyncDispose]()
  return {}
})
