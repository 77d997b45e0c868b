import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'

/** A free port of loopback, for a server that cannot report one that the system chose for it. */
export async function freePort(): Promise<number> {
  await using server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}
