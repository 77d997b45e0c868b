import { failure } from '../errors.ts'
import { formatAt, type Binding, type Format } from '../request.ts'
import { BodyReader } from './encoding.ts'

/** Parses what clients send. */

export type StartupMessage =
  | { type: 'tls' | 'gss' }
  | { type: 'cancel'; key: Buffer }
  | { type: 'startup'; minorVersion: number; parameters: Map<string, string> }

export type ClientMessage =
  | { type: 'query'; sql: string }
  | { type: 'parse'; name: string; sql: string; parameters: number[] }
  | { type: 'bind'; portal: string; statement: string; binding: Binding }
  | { type: 'describe' | 'close'; target: 'statement' | 'portal'; name: string }
  | { type: 'execute'; portal: string; rowsMax: number }
  | { type: 'sync' | 'flush' | 'terminate' | 'ignored' }

/** These stand in the place of a protocol version. */
const REQUESTS = { cancel: 80_877_102, tls: 80_877_103, gss: 80_877_104 } as const

export function parseStartup(body: Uint8Array): StartupMessage {
  const reader = new BodyReader(body)
  const version = reader.int32()
  if (version === REQUESTS.tls) return { type: 'tls' }
  if (version === REQUESTS.gss) return { type: 'gss' }
  if (version === REQUESTS.cancel) return { type: 'cancel', key: reader.rest() }
  if (version >> 16 !== 3) throw failure('notSupported', 'only version 3 of the protocol is supported')
  const parameters = new Map<string, string>()
  for (let name = reader.cstring(); name !== ''; name = reader.cstring())
    parameters.set(name, reader.cstring())
  reader.end()
  return { type: 'startup', minorVersion: version & 0xffff, parameters }
}

export function parseMessage(type: string, body: Uint8Array): ClientMessage {
  const reader = new BodyReader(body)
  const parsed = contentOf(type, reader)
  reader.end()
  return parsed
}

function contentOf(type: string, reader: BodyReader): ClientMessage {
  switch (type) {
    case 'Q':
      return { type: 'query', sql: reader.cstring() }
    case 'P':
      return {
        type: 'parse',
        name: reader.cstring(),
        sql: reader.cstring(),
        parameters: reader.list(() => reader.int32()),
      }
    case 'B':
      return {
        type: 'bind',
        portal: reader.cstring(),
        statement: reader.cstring(),
        binding: bindingOf(reader),
      }
    case 'D':
      return { type: 'describe', target: targetOf(reader), name: reader.cstring() }
    case 'C':
      return { type: 'close', target: targetOf(reader), name: reader.cstring() }
    case 'E':
      return { type: 'execute', portal: reader.cstring(), rowsMax: Math.max(reader.int32(), 0) || Infinity }
    case 'S':
      return { type: 'sync' }
    case 'H':
      return { type: 'flush' }
    case 'X':
      return { type: 'terminate' }
    // A client may send the data of a COPY FROM before it sees the refusal.
    case 'd':
    case 'c':
    case 'f':
      reader.rest()
      return { type: 'ignored' }
    default:
      throw failure('protocolViolation', `the message type ${JSON.stringify(type)} is not supported`)
  }
}

function bindingOf(reader: BodyReader): Binding {
  const valueFormats = formatsOf(reader)
  const values = reader.list(index => ({ format: formatAt(valueFormats, index), bytes: reader.sized() }))
  if (valueFormats.length > 1 && valueFormats.length !== values.length)
    throw failure(
      'protocolViolation',
      `Bind has ${valueFormats.length} formats for ${values.length} parameters`,
    )
  return { values, formats: formatsOf(reader) }
}

function formatsOf(reader: BodyReader): Format[] {
  return reader.list(() => {
    const code = reader.int16()
    if (code !== 0 && code !== 1) throw failure('protocolViolation', `there is no format ${code}`)
    return code === 0 ? 'text' : 'binary'
  })
}

function targetOf(reader: BodyReader): 'statement' | 'portal' {
  const letter = reader.letter()
  if (letter !== 'S' && letter !== 'P') throw failure('protocolViolation', 'expected a statement or a portal')
  return letter === 'S' ? 'statement' : 'portal'
}
