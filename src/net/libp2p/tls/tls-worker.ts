// The entry point of a TLS thread (threaded-tls.ts). It only encrypts: the main thread checks certificates and admission.
import { Socket } from 'node:net'
import type { MessagePort } from 'node:worker_threads'
import { serveChannels } from '../../../base/process/helper-worker.ts'
import { markSingleWrite, writeAndFree } from '../../../base/transport/single-write.ts'
import { readRecords } from '../../rpc/tls-records.ts'
import { PortStream } from './port-stream.ts'
import { startTls, type TlsHandover } from './start-tls.ts'

/** This thread drains the socket as fast as it fills, so without a wait the main thread would get many small pieces. */
const LINGER_MS = 10

function serve(port: MessagePort, { handle, early, options }: TlsHandover): void {
  const adopted = { handle, manualStart: true, allowHalfOpen: false }
  const inner = new Socket(adopted)
  if (early !== null) inner.unshift(early)
  const socket = startTls(inner, options)
  const plain = new PortStream(port)
  for (const stream of [inner, socket, plain]) stream.on('error', (error: Error) => plain.destroy(error))
  socket.once('secure', () => port.postMessage({ certificate: socket.getPeerX509Certificate()?.raw }))
  socket.on('close', () => plain.destroy())
  plain.on('close', () => socket.destroy())
  plain.on('end', () => socket.destroySoon())

  const resume = (): void => void socket.resume()
  const onBytes = (bytes: Uint8Array): void => {
    if (!plain.transfer(bytes, resume)) socket.pause()
  }
  readRecords(socket, onBytes, LINGER_MS)
  socket.on('drain', () => plain.resume())
  plain.on('data', (bytes: Uint8Array) => {
    markSingleWrite(bytes)
    if (!writeAndFree(socket, bytes)) plain.pause()
  })
}

serveChannels(port => port.once('message', handover => serve(port, handover)))
