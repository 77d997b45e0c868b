import { rmSync } from 'node:fs'
import { parentPort } from 'node:worker_threads'
import { messageOf } from '../../base/caught-value.ts'
import { isOutOfSpace } from '../disk/spill-failure.ts'
import { BadArchive, extract, layOut, type Extraction, type Layout } from './unpack.ts'

/** The worker thread of `UnpackThread`. It handles requests one at a time, in order. */

export type UnpackRequest =
  | ({ type: 'extract' } & Extraction)
  | ({ type: 'lay-out' } & Layout)
  | { type: 'remove'; paths: string[] }

/** Undefined on success. */
export type UnpackFailure = { reason: string; isDiskError: boolean; isDiskFull: boolean } | undefined

async function perform(request: UnpackRequest): Promise<UnpackFailure> {
  try {
    if (request.type === 'extract') await extract(request)
    else if (request.type === 'lay-out') layOut(request)
    else for (const path of request.paths) rmSync(path, { recursive: true, force: true })
    return undefined
  } catch (error) {
    const isDiskError = error instanceof Error && !(error instanceof BadArchive) && 'syscall' in error
    const reason = messageOf(error)
    return { reason, isDiskError, isDiskFull: isOutOfSpace(error) }
  }
}

let queue = Promise.resolve()
parentPort?.on('message', (request: UnpackRequest) => {
  queue = queue.then(async () => parentPort?.postMessage(await perform(request)))
})
