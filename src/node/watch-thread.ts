import { writeSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { Socket } from 'node:net'
import { workerData } from 'node:worker_threads'
import { killGroup, WATCH_DESCRIPTOR } from './child-processes.ts'

/**
 * A thread in a peer's child process, started by `watchThisProcess`. It kills the process when the peer is gone or the
 * memory limit is exceeded. The main thread cannot do that, because its work may keep it busy.
 */

const CHECK_EVERY_MS = 100

const limitBytes = Number(workerData)
const kill = (): void => killGroup(process.pid)

new Socket({ fd: WATCH_DESCRIPTOR, readable: true }).on('error', kill).on('close', kill).resume()
flushCompileCache()

setInterval(() => {
  const bytes = process.memoryUsage.rss()
  if (bytes <= limitBytes) return
  try {
    writeSync(WATCH_DESCRIPTOR, String(bytes))
  } finally {
    kill()
  }
}, CHECK_EVERY_MS)
