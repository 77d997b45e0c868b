import { randomUUID } from 'node:crypto'
import { BlockList, isIPv6 } from 'node:net'
import type { SecureContext } from 'node:tls'
import type { Logger } from '../base/index.ts'
import { AttemptLimiter } from '../base/time/attempt-limiter.ts'
import type { Reader, ReaderDirectory } from '../node/readers.ts'
import { accessToken, type Grant } from '../web/access-token.ts'
import { POSTGRES } from './config.ts'
import { failure } from './errors.ts'
import { hmac, MECHANISM, ScramExchange, verifierOf } from './scram.ts'
import { parseStartup, type StartupMessage } from './wire/client-messages.ts'
import type { ClientSocket } from './wire/client-socket.ts'
import { BodyReader, utf8 } from './wire/encoding.ts'
import { authentication, negotiateProtocolVersion } from './wire/server-messages.ts'

/** The start of a connection: TLS, the startup message and the password. */

export interface LoginParts {
  meshKey: () => Uint8Array
  readers: ReaderDirectory
  log: Logger
}

export interface Account {
  user: string
  /** Undefined for the holder of a `read` token. */
  reader: Reader | undefined
  /** False once the reader is removed, the token has expired, or its key has been rotated. */
  isValid: () => boolean
}

const LOOPBACK = new BlockList()
LOOPBACK.addSubnet('127.0.0.0', 8)
LOOPBACK.addAddress('::1', 'ipv6')

export function isLoopbackHost(host: string): boolean {
  return host === 'localhost' || LOOPBACK.check(host, isIPv6(host) ? 'ipv6' : 'ipv4')
}

/** Answers the requests for encryption, and returns the message after them. */
export async function negotiate(
  socket: ClientSocket,
  tls: SecureContext | undefined,
): Promise<StartupMessage & { type: 'startup' | 'cancel' }> {
  for (const asked = new Set<string>(); ;) {
    const message = parseStartup(await socket.readStartup())
    if (message.type === 'cancel') return message
    if (message.type === 'startup') {
      if (!socket.isEncrypted && !isLoopbackHost(socket.address))
        throw failure('invalidAuthorization', 'connections from other machines need TLS: add sslmode=require')
      const extensions = [...message.parameters.keys()].filter(name => name.startsWith('_pq_.'))
      if (message.minorVersion > 0 || extensions.length > 0) socket.send(negotiateProtocolVersion(extensions))
      return message
    }
    if (asked.has(message.type)) throw failure('protocolViolation', 'encryption was requested twice')
    asked.add(message.type)
    if (message.type === 'tls' && tls !== undefined) socket.startTls(tls)
    else {
      socket.send(Buffer.from('N'))
      await socket.flush()
    }
  }
}

/** The settings in a startup message, with those in its `options`, such as `-c statement_timeout=5s`. */
export function startupSettings(parameters: ReadonlyMap<string, string>): [string, string][] {
  const words = parameters.get('options')?.match(/(?:\\.|\S)+/g) ?? []
  const options = words
    .filter(word => word !== '-c')
    .map((word): [string, string] => {
      const [name = '', ...value] = word
        .replaceAll(/\\(.)/g, '$1')
        .replace(/^-[c-]/, '')
        .split('=')
      return [name.replaceAll('-', '_'), value.join('=')]
    })
  const isSetting = ([name]: [string, string]): boolean => !/^(?:user|database|options|_pq_\..*)$/.test(name)
  return [...options, ...parameters.entries().filter(isSetting)]
}

export class Authenticator {
  readonly #parts: LoginParts
  readonly #failures = new AttemptLimiter({
    attemptsMax: POSTGRES.failedLoginsMax,
    windowMs: 60_000,
    sourcesMax: 1_000,
  })

  constructor(parts: LoginParts) {
    this.#parts = parts
  }

  /** An unknown user goes through the same steps, and gets the same error as a wrong password. */
  async logIn(socket: ClientSocket, user: string): Promise<Account> {
    const { meshKey, readers, log } = this.#parts
    const first = new BodyReader(await ask(socket, authentication('sasl', `${MECHANISM}\0\0`)))
    if (first.cstring() !== MECHANISM) throw failure('invalidAuthorization', `only ${MECHANISM} is supported`)
    const grant = grantOf(user)
    // The reader may just have been added or removed.
    if (grant === undefined) await readers.catchUp(socket.signal)
    const reader = readers.find(user)
    const token = grant && accessToken(meshKey(), grant)
    const derived = await verifierOf(
      token ?? randomUUID(),
      hmac(meshKey(), `shoal postgres salt ${user}`).subarray(0, 16),
    )
    const verifier = reader?.verifier ?? derived
    const exchange = new ScramExchange(utf8(first.bytes(first.int32())), verifier.salt)
    const proof = utf8(await ask(socket, authentication('saslContinue', exchange.challenge)))
    const refund = this.#failures.begin(socket.address, performance.now())
    if (refund === undefined)
      throw failure('invalidAuthorization', 'too many failed logins from this address: try again in a minute')
    const signature = exchange.verify(proof, verifier)
    if (signature === undefined) {
      log.warn({ source: socket.address, reader: reader?.name }, 'refused a login')
      throw failure('invalidPassword', `password authentication failed for user "${user}"`)
    }
    refund()
    const isValid = (): boolean =>
      reader
        ? readers.has(reader)
        : token === accessToken(meshKey(), grant) && Date.now() < (grant?.expiresMs ?? Infinity)
    if (!isValid()) throw failure('invalidAuthorization', 'this password has expired')
    socket.send(authentication('saslFinal', signature))
    socket.send(authentication('ok'))
    return { user, reader, isValid }
  }
}

/** SCRAM never sends the password, so the user name says which token it is. */
export function userOf({ scope, expiresMs }: Grant): string {
  return `${scope}.${expiresMs ?? 'never'}`
}

function grantOf(user: string): Grant | undefined {
  const expiry = /^read\.(never|[1-9]\d{0,14})$/.exec(user)?.[1]
  if (expiry === undefined) return undefined
  return expiry === 'never' ? { scope: 'read' } : { scope: 'read', expiresMs: Number(expiry) }
}

async function ask(socket: ClientSocket, request: Buffer): Promise<Buffer> {
  socket.send(request)
  await socket.flush()
  const { type, body } = await socket.read(POSTGRES.loginMessageBytes)
  if (type !== 'p') throw failure('protocolViolation', 'expected a SASL response')
  return body
}
