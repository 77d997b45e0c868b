import { rmSync } from 'node:fs'
import { parentPort } from 'node:worker_threads'
import { BadArchive, extract, layOut, type Extraction, type Layout } from './unpack.ts'

/** Entry of the thread that does a peer's file work for bundles. It answers each order in turn. */

export type UnpackOrder =
  | ({ type: 'extract' } & Extraction)
  | ({ type: 'lay-out' } & Layout)
  | { type: 'remove'; paths: string[] }

/** Undefined when the order is done. */
export type UnpackFailure = { reason: string; isOfDisk: boolean } | undefined

async function perform(order: UnpackOrder): Promise<UnpackFailure> {
  try {
    if (order.type === 'extract') await extract(order)
    else if (order.type === 'lay-out') layOut(order)
    else for (const path of order.paths) rmSync(path, { recursive: true, force: true })
    return undefined
  } catch (error) {
    const isOfDisk = error instanceof Error && !(error instanceof BadArchive) && 'syscall' in error
    return { reason: error instanceof Error ? error.message : String(error), isOfDisk }
  }
}

let queue = Promise.resolve()
parentPort?.on('message', (order: UnpackOrder) => {
  queue = queue.then(async () => parentPort?.postMessage(await perform(order)))
})
