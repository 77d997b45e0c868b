/**
 * Hadoop's client sends a token only if its credentials file has one for the server. A delegation token has four
 * length-prefixed fields: identifier, password, kind and service. The access token is the password.
 */

/** `host:port` as Hadoop names a server, or `ha-webhdfs:NAME` for several. */
export interface HadoopService {
  name: string
  isSecure: boolean
}

const FILE_START = Buffer.from('HDTS\0')

/** Hadoop reads it when it lists tokens: a version, the owner, and six fields that are empty or zero. */
const IDENTIFIER = Buffer.concat([Buffer.of(0), field('shoal'), Buffer.alloc(6)])

/** The content of a file for `HADOOP_TOKEN_FILE_LOCATION`. */
export function hadoopTokenFile(token: string, services: readonly HadoopService[]): Buffer {
  const entries = services.flatMap(({ name, isSecure }) => {
    const kind = isSecure ? 'SWEBHDFS delegation' : 'WEBHDFS delegation'
    return [`${kind} ${name}`, IDENTIFIER, token, kind, name].map(field)
  })
  const secretKeys = 0
  return Buffer.concat([FILE_START, count(services.length), ...entries, count(secretKeys)])
}

/** The token in a `delegation` parameter: Hadoop's client sends all four fields, and others send what they were given. */
export function delegatedToken(delegation: string): string {
  const bytes = Buffer.from(delegation, 'base64url')
  const start = field(IDENTIFIER)
  if (!bytes.subarray(0, start.length).equals(start)) return delegation
  const at = start.length + 1
  return bytes.toString('utf8', at, at + (bytes[start.length] ?? 0))
}

function field(value: string | Uint8Array): Buffer {
  const bytes = Buffer.from(value)
  return Buffer.concat([count(bytes.length), bytes])
}

/** Hadoop's VInt, up to 65,535: a small value is one byte, and otherwise 0x8e announces two bytes. */
function count(value: number): Buffer {
  if (value < 128) return Buffer.of(value)
  const bytes = Buffer.of(0x8e, 0, 0)
  bytes.writeUInt16BE(value, 1)
  return bytes
}
