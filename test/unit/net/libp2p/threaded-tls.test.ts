import { generateKeyPairSync, randomBytes, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { TLSSocket } from 'node:tls'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startTls } from '../../../../src/net/libp2p/tls/start-tls.ts'
import { openTls, type SecureSocket } from '../../../../src/net/libp2p/tls/threaded-tls.ts'
import { readRecords } from '../../../../src/net/rpc/tls-records.ts'
import { makeCertificate } from '../../../../src/net/security/certificate.ts'
import { TLS_OPTIONS } from '../../../../src/net/security/tls-options.ts'

const DATA = randomBytes(4 * 2 ** 20)
const { signal } = new AbortController()
const optionsOf = (isServer: boolean) => ({
  ...makeCertificate(generateKeyPairSync('ed25519').privateKey),
  ...TLS_OPTIONS,
  isServer,
})
const [DIALLER, LISTENER] = [optionsOf(false), optionsOf(true)]
const listen = (socket: Socket) => openTls(socket, LISTENER, { isThreaded: false, signal })
const closed = (socket: SecureSocket) =>
  new Promise(resolve => socket.on('error', () => {}).once('close', resolve))

async function sockets(): Promise<[Socket, Socket]> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const out = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [[into]] = await Promise.all([once(server, 'connection'), once(out, 'connect')])
  server.close()
  onTestFinished(() => [out, into].forEach(each => each.destroy()))
  return [out, into]
}

async function pair(isThreaded: boolean, accept = listen) {
  const raw = await sockets()
  const a = await openTls(raw[0], DIALLER, { isThreaded, signal })
  const b = await accept(raw[1])
  await Promise.all(
    [a, b].map(each =>
      once(
        each.on('error', () => {}),
        'secure',
      ),
    ),
  )
  return { a, b, raw, inThread: [a, b].map(each => !(each instanceof TLSSocket)) }
}

async function deliversAndCloses(from: SecureSocket, to: SecureSocket): Promise<void> {
  // A socket that closes with unread bytes resets the connection. So the dialler must have read the listener's
  // session tickets, as it has in a mesh after the admission.
  to.write(Buffer.of(1))
  await once(from, 'data')
  const pieces: Uint8Array[] = []
  readRecords(to, piece => pieces.push(piece))
  for (let at = 0; at < DATA.length; at += 300_000) from.write(DATA.subarray(at, at + 300_000))
  from.destroySoon()
  await Promise.all([from, to].map(closed))
  expect(Buffer.concat(pieces).equals(DATA)).toBe(true)
}

test('without the thread hint, both ends run TLS on the main thread and batch their reads', async () => {
  const { a, b, inThread } = await pair(false)
  expect(inThread).toEqual([false, false])
  using push = vi.spyOn(b, 'push')
  await deliversAndCloses(a, b)
  expect(push.mock.calls.length).toBeLessThan(DATA.length / 2 ** 15)
})

test('with the thread hint, both ends run TLS in a thread, see the certificates, and flush before closing', async () => {
  const { a, b, inThread } = await pair(true)
  expect(inThread).toEqual([true, true])
  expect([a, b].map(each => each.getPeerX509Certificate()?.fingerprint)).toEqual(
    [LISTENER, DIALLER].map(({ cert }) => new X509Certificate(String(cert)).fingerprint),
  )
  await deliversAndCloses(b, a)
})

test('a listener that does not support the thread hint accepts a threaded dialler', async () => {
  const { a, b } = await pair(true, async socket => startTls(socket, LISTENER))
  await deliversAndCloses(a, b)
})

test('a socket that has closed before the handshake is not handed to a thread', async () => {
  const [out] = await sockets()
  out.destroy()
  const secured = await openTls(out, DIALLER, { isThreaded: true, signal })
  secured.on('error', () => {}).destroy()
  expect(secured).toBeInstanceOf(TLSSocket)
})

test('a paused reader applies backpressure to the writer, which continues when reading resumes', async () => {
  const { a, b } = await pair(true)
  let [sent, received] = [0, 0]
  const isDrained = () => Promise.race([once(a, 'drain').then(() => true), sleep(200, false)])
  do sent += DATA.length
  while ((a.write(DATA) || (await isDrained())) && sent < 2 ** 27)
  expect(sent).toBeLessThan(2 ** 27)
  b.on('data', ({ length }) => (received += length))
  await vi.waitFor(() => expect(received).toBe(sent), { timeout: 20_000 })
})

test("destroying libp2p's socket closes both ends", async () => {
  const { a, b, raw } = await pair(true)
  raw[0].destroy()
  await Promise.all([a, b.resume()].map(closed))
  expect(raw[1].destroyed).toBe(true)
})

test('a malformed or missing ClientHello closes only its own connection', async () => {
  const [out, into] = await sockets()
  out.end('no TLS, but shoal-tls-thread')
  await closed(await listen(into))
  const [silent, waiting] = await sockets()
  silent.end()
  await expect(listen(waiting)).rejects.toThrow('closed')
  expect((await pair(true)).inThread).toEqual([true, true])
})
