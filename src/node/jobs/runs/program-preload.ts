import { writeSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'
import { watchThisProcess } from '../../child-processes.ts'

/** Loaded with `--import` into the process of a submitted program. Its URL carries the memory limit. */

const FULL_PIPE_PAUSE_MS = 1
const neverNotified = new Int32Array(new SharedArrayBuffer(4))

if (isMainThread) {
  // Processes that the program forks would inherit the flag, but not the pipe to the peer.
  process.execArgv = process.execArgv.filter(flag => !flag.includes(import.meta.url))
  watchThisProcess(Number(new URL(import.meta.url).searchParams.get('memoryBytes')))
  for (const stream of [process.stdout, process.stderr]) writeSynchronously(stream)
}

/**
 * Node queues what a full pipe does not take. That queue is lost at an exit, and grows without bound in a loop. Making
 * the pipe blocking would not last, because any subprocess that inherits it can change its mode.
 */
function writeSynchronously(stream: NodeJS.WriteStream & { fd: number }): void {
  const write: typeof stream._write = (chunk: string | Uint8Array, encoding, done) => {
    const bytes = typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk
    for (let at = 0; at < bytes.length;) {
      try {
        at += writeSync(stream.fd, bytes, at)
      } catch (error) {
        if (error instanceof Error && !('code' in error && error.code === 'EAGAIN')) return done(error)
        Atomics.wait(neverNotified, 0, 0, FULL_PIPE_PAUSE_MS)
      }
    }
    done()
  }
  Object.assign(stream, { _write: write, _writev: undefined })
}
