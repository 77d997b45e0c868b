import { flushCompileCache } from 'node:module'
import { parentPort, type MessagePort } from 'node:worker_threads'
import { collectGarbage } from './garbage.ts'

/** Threads inherit the large young generation of task workers. Early collections leave most of its pages untouched. */
const MESSAGES_PER_COLLECTION = 64

/** The inside of a `HelperThread`: calls `serve` with the port of each user. */
export function serveChannels(serve: (port: MessagePort) => void): void {
  let messages = 0
  parentPort?.on('message', (port: MessagePort) => {
    serve(port)
    port.on('message', () => {
      if (++messages % MESSAGES_PER_COLLECTION === 0) collectGarbage('young')
    })
  })
  parentPort?.postMessage('ready')
  flushCompileCache()
}
