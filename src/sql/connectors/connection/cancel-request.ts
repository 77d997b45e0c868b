import { once } from 'node:events'
import { connect, isIP, type Socket } from 'node:net'
import { connect as connectTls, type ConnectionOptions } from 'node:tls'
import type { Address } from './address.ts'

const CANCEL_REQUEST_CODE = 80_877_102
const TLS_REQUEST_CODE = 80_877_103

/** Names a connection to the server, and proves the right to cancel its statement. */
export interface CancelKey {
  processID: number
  secretKey: number
}

/** Asks the server to cancel a connection's statement. @param tls That of the connection, because the key is a secret. */
export async function sendCancelRequest(
  { socketPath: path, host, port }: Address,
  tls: ConnectionOptions | false,
  { processID, secretKey }: CancelKey,
  signal: AbortSignal,
): Promise<void> {
  let socket: Socket = connect(path === undefined ? { host, port } : { path })
  try {
    if (tls !== false) {
      socket.write(packetOf(TLS_REQUEST_CODE))
      const [answer] = await once(socket, 'data', { signal })
      if (String(answer) !== 'S') return
      socket = connectTls({ ...tls, socket, host, ...(isIP(host) === 0 && { servername: host }) })
      await once(socket, 'secureConnect', { signal })
    }
    socket.resume().write(packetOf(CANCEL_REQUEST_CODE, processID, secretKey))
    await once(socket, 'close', { signal })
  } finally {
    socket.destroy()
  }
}

function packetOf(...words: number[]): Buffer {
  const packet = Buffer.alloc(4 * (words.length + 1))
  for (const [at, word] of [packet.length, ...words].entries()) packet.writeInt32BE(word, 4 * at)
  return packet
}
