import type { Stream } from '@libp2p/interface'
import { asError } from '../../base/caught-value.ts'
import type { DuplexPort } from '../rpc/frame-writer.ts'

/** How long a closing port may take to flush before it is aborted. */
const CLOSE_TIMEOUT_MS = 1_000

/**
 * Makes a libp2p stream the port of a channel. The stream is never paused, as the channel's credit bounds what
 * arrives. When one direction ends, both do.
 */
export function streamPort(stream: Stream): DuplexPort {
  return {
    send: bytes => stream.send(bytes),
    get queuedBytes() {
      return stream.writeBufferLength
    },
    onBytes(listener) {
      stream.addEventListener('message', event => {
        if (event.data instanceof Uint8Array) return listener(event.data)
        for (const bytes of event.data) listener(bytes)
      })
    },
    onDrain(listener) {
      stream.addEventListener('drain', listener)
    },
    onClose(listener) {
      let isClosed = false
      const notify = (error?: Error): void => {
        if (isClosed) return
        isClosed = true
        listener(error)
      }
      stream.addEventListener('close', event => notify(event.error))
      stream.addEventListener('remoteCloseWrite', () => {
        notify()
        shut(stream)
      })
    },
    close: () => shut(stream),
    abort: error => stream.abort(error),
  }
}

function shut(stream: Stream): void {
  stream.close({ signal: AbortSignal.timeout(CLOSE_TIMEOUT_MS) }).catch((error: unknown) => {
    stream.abort(asError(error))
  })
}
