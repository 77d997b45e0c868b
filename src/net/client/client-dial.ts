import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls, type ConnectionOptions, type TLSSocket } from 'node:tls'
import { ShoalError, type PeerId } from '../../base/index.ts'
import { asMultiaddr } from '../address-text.ts'
import { checkListener, NONCE_BYTES, PROOF_BYTES, proofsOf } from '../security/admission-proof.ts'
import { certifiedPeer, makeCertificate } from '../security/certificate.ts'
import { BULK_PROTOCOL, CLIENT_PROTOCOL, PEER_PROTOCOL } from '../hello.ts'
import type { Identity } from '../security/identity.ts'
import { THREADED_TLS_OPTIONS, TLS_OPTIONS } from '../security/tls-options.ts'

/** The header with which both ends start a libp2p connection. */
const MULTISTREAM = '/multistream/1.0.0'

export interface ClientDial {
  identity: Identity
  /** The mesh's secret. */
  secret: Uint8Array
  signal: AbortSignal
  /** Called after each step that the peer has answered. */
  onProgress?: () => void
}

/**
 * Connects with the client protocol: libp2p's handshakes, followed by one byte stream. They are implemented here
 * because loading libp2p would take longer than most client commands.
 * @throws CONFIG_INVALID for a malformed address, or else the underlying error
 */
export async function dialAsClient(
  address: string,
  dial: ClientDial,
): Promise<{ peer: PeerId; socket: TLSSocket }> {
  return await dialProtocol(address, { ...dial, protocol: CLIENT_PROTOCOL }, async (socket, peer, signal) => {
    await authenticate(socket, peer, { ...dial, signal })
    return { peer, socket }
  })
}

/** Opens a bulk connection as peers do, and asks the peer to encrypt it in a thread. */
export async function dialBulkAsClient(address: string, dial: ClientDial): Promise<TLSSocket> {
  const options = { ...dial, protocol: PEER_PROTOCOL, tls: THREADED_TLS_OPTIONS }
  return await dialProtocol(address, options, async (socket, peer, signal) => {
    await authenticate(socket, peer, { ...dial, signal })
    await negotiate(socket, BULK_PROTOCOL, signal)
    return socket
  })
}

/**
 * Negotiates a protocol with a peer, verifies its id by TLS if the address names one, and only then calls `talk`.
 * Closes the connection on any failure.
 */
export async function dialProtocol<Result>(
  address: string,
  dial: Omit<ClientDial, 'secret'> & { protocol: string; tls?: ConnectionOptions },
  talk: (socket: TLSSocket, peer: PeerId, signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const { host, port, peer: expected } = parseTarget(address)
  const closed = new AbortController()
  const signal = AbortSignal.any([dial.signal, closed.signal])
  const raw = connect({ host, port, noDelay: true })
  raw.once('close', () => closed.abort(new Error('the remote closed the connection')))
  let socket: TLSSocket | undefined
  try {
    await once(raw, 'connect', { signal })
    await negotiate(raw, dial.protocol, signal)
    dial.onProgress?.()
    socket = connectTls({ socket: raw, ...makeCertificate(dial.identity.key), ...(dial.tls ?? TLS_OPTIONS) })
    await once(socket, 'secure', { signal })
    dial.onProgress?.()
    return await talk(socket, certifiedPeer(socket.getPeerX509Certificate(), expected), signal)
  } catch (error) {
    for (const each of [socket, raw]) each?.on('error', () => {}).destroy()
    throw signal.aborted && isAbort(error) ? signal.reason : error
  }
}

interface Target {
  host: string
  port: number
  /** Id of the peer that must answer; undefined: any peer. */
  peer: string | undefined
}

/** @throws CONFIG_INVALID */
export function parseTarget(address: string): Target {
  const [, host, port, peer] =
    /^\/(?:ip4|ip6|dns|dns4|dns6)\/([^/]+)\/tcp\/(\d{1,5})(?:\/p2p\/(\w+))?$/.exec(asMultiaddr(address)) ?? []
  if (host !== undefined && Number(port) < 65_536) return { host, port: Number(port), peer }
  const reason = 'it is not the address of a peer, such as /ip4/127.0.0.1/tcp/4040 or 127.0.0.1:4040'
  throw new ShoalError('CONFIG_INVALID', { option: 'address', reason }, `${address}: ${reason}`)
}

/**
 * multistream-select: each end sends a protocol's name with its length in front, and the other end agrees by sending
 * the same.
 */
async function negotiate(socket: Socket, protocol: string, signal: AbortSignal): Promise<void> {
  const wanted = [MULTISTREAM, protocol].map(line => Buffer.from(`${line}\n`))
  socket.write(Buffer.concat(wanted.flatMap(line => [Uint8Array.of(line.length), line])))
  for (const line of wanted) {
    const [length = 0] = await readExactly(socket, 1, signal)
    const said = await readExactly(socket, length, signal)
    if (!said.equals(line)) throw new Error(`what answers there is no peer that speaks ${protocol}`)
  }
}

/** The dialler's side of admission.ts. */
async function authenticate(
  socket: TLSSocket,
  listener: PeerId,
  { identity, secret, signal }: ClientDial,
): Promise<void> {
  const nonce = randomBytes(NONCE_BYTES)
  socket.write(nonce)
  const theirs = await readExactly(socket, NONCE_BYTES, signal)
  const proofs = proofsOf(secret, { peer: identity.id, nonce }, { peer: listener, nonce: theirs })
  socket.write(proofs.dialler)
  checkListener(await readExactly(socket, PROOF_BYTES, signal), proofs.listener, listener)
}

/** Reads exactly `bytes` bytes, and puts back any excess. */
export async function readExactly(socket: Socket, bytes: number, signal: AbortSignal): Promise<Buffer> {
  let taken = Buffer.alloc(0)
  while (taken.length < bytes) {
    const more: Buffer | null = socket.read()
    if (more === null) await once(socket, 'readable', { signal })
    else taken = Buffer.concat([taken, more])
  }
  if (taken.length > bytes) socket.unshift(taken.subarray(bytes))
  return taken.subarray(0, bytes)
}

function isAbort(error: unknown): boolean {
  return error instanceof Error && error.name === 'AbortError'
}
