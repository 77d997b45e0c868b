/**
 * What TLS and checksums alone cost a replicated write: a chain of plain `node:tls` processes, without a disk or a protocol.
 * The caller sends bytes from memory. Each process computes a replica's SHA-256 and CRC-32s, and forwards the bytes.
 */
import { spawn } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type TLSSocket } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { RunningChecksums } from '../../../src/dht/store/running-checksums.ts'
import { makeCertificate } from '../../../src/net/security/certificate.ts'
import { TLS_OPTIONS } from '../../../src/net/security/tls-options.ts'

const SCRIPT = fileURLToPath(import.meta.url)
const CHUNK_BYTES = 2 ** 20

/** The time from the first byte until the last replica has hashed the last one, in ms. Starting the processes does not count. */
export async function hashingChainMs(replicas: number, bytes: number): Promise<number> {
  await using processes = new AsyncDisposableStack()
  const start = (...args: number[]) =>
    processes.adopt(
      spawn(process.execPath, [SCRIPT, ...args.map(String)], { stdio: ['ignore', 'pipe', 'inherit'] }),
      async child => {
        // Its processor time counts only once it has ended.
        if (child.kill()) await once(child, 'exit')
      },
    )
  const nextNumber = async ({ stdout }: ReturnType<typeof start>): Promise<number> =>
    Number(await once(stdout, 'data', { signal: AbortSignal.timeout(120_000) }))
  let port = 0
  for (let replica = 0; replica < replicas; replica++) port = await nextNumber(start(bytes, port))
  const next = await dial(port)
  processes.defer(() => void next.destroy())
  const startMs = performance.now()
  const chunk = Buffer.alloc(CHUNK_BYTES, 'a')
  for (let left = bytes; left > 0; left -= CHUNK_BYTES)
    if (!next.write(chunk.subarray(0, left))) await once(next, 'drain')
  await once(next, 'data')
  return performance.now() - startMs
}

async function dial(port: number): Promise<TLSSocket> {
  const socket = connect({ ...TLS_OPTIONS, host: '127.0.0.1', port })
  await once(socket, 'secureConnect')
  return socket
}

/** Prints its port. Answers with the hash once it and its successors have all bytes. @param nextPort 0 for the last replica */
async function replica(bytes: number, nextPort: number): Promise<void> {
  const next = nextPort === 0 ? undefined : await dial(nextPort)
  const certificate = makeCertificate(generateKeyPairSync('ed25519').privateKey)
  const server = createServer(certificate, socket => {
    const sums = new RunningChecksums()
    socket.on('data', async (chunk: Buffer) => {
      sums.add(chunk)
      if (next?.write(chunk) === false) socket.pause()
      if (sums.sizeBytes < bytes) return
      if (next !== undefined) await once(next, 'data')
      socket.write(sums.finish().sha256)
    })
    next?.on('drain', () => socket.resume())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = server.address()
  if (typeof address === 'object') console.log(address?.port)
}

if (process.argv[1] === SCRIPT) await replica(Number(process.argv[2]), Number(process.argv[3]))
