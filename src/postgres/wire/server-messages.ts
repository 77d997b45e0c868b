import { SQLSTATE, type ErrorFields } from '../errors.ts'
import { formatAt, type Field, type Format } from '../request.ts'
import { cstring, int16, int32, list, message, sized } from './encoding.ts'

/** What the server sends, under the names of PostgreSQL's manual. */

export const PARSE_COMPLETE = message('1')
export const BIND_COMPLETE = message('2')
export const CLOSE_COMPLETE = message('3')
export const NO_DATA = message('n')
export const PORTAL_SUSPENDED = message('s')
export const EMPTY_QUERY = message('I')
export const COPY_DONE = message('c')

const AUTHENTICATION_STEPS = { ok: 0, sasl: 10, saslContinue: 11, saslFinal: 12 } as const
const TRANSACTION_LETTERS = { idle: 'I', open: 'T', failed: 'E' } as const

export function authentication(step: keyof typeof AUTHENTICATION_STEPS, data = ''): Buffer {
  return message('R', int32(AUTHENTICATION_STEPS[step]), Buffer.from(data))
}

/** Tells a newer client to use version 3.0, without these extensions. */
export function negotiateProtocolVersion(extensions: readonly string[]): Buffer {
  return message('v', int32(3 << 16), int32(extensions.length), ...extensions.map(cstring))
}

export function backendKeyData(key: Uint8Array): Buffer {
  return message('K', key)
}

export function parameterStatus(name: string, value: string): Buffer {
  return message('S', cstring(name), cstring(value))
}

export function readyForQuery(status: keyof typeof TRANSACTION_LETTERS): Buffer {
  return message('Z', Buffer.from(TRANSACTION_LETTERS[status]))
}

export function commandComplete(tag: string): Buffer {
  return message('C', cstring(tag))
}

export function parameterDescription(oids: readonly number[]): Buffer {
  return message('t', list(oids, int32))
}

export function rowDescription(fields: readonly Field[], formats: readonly Format[] = []): Buffer {
  const noTableColumn = Buffer.alloc(6)
  const variableSize = int16(-1)
  const encode = ({ name, oid, modifier }: Field, index: number): Buffer =>
    Buffer.concat([
      cstring(name),
      noTableColumn,
      int32(oid),
      variableSize,
      int32(modifier),
      formatCode(formatAt(formats, index)),
    ])
  return message('T', list(fields, encode))
}

export function dataRow(values: readonly (Uint8Array | null)[]): Buffer {
  return message('D', list(values, sized))
}

export function copyOutResponse(fields: readonly Field[], format: Format): Buffer {
  return message(
    'H',
    formatCode(format).subarray(1),
    list(fields, () => formatCode(format)),
  )
}

export function formatCode(format: Format): Buffer {
  return int16(format === 'text' ? 0 : 1)
}

export function errorResponse(severity: 'ERROR' | 'FATAL', fields: ErrorFields): Buffer {
  return report('E', severity, fields)
}

export function noticeResponse(text: string): Buffer {
  return report('N', 'WARNING', { sqlstate: SQLSTATE.warning, message: text })
}

function report(type: string, severity: string, fields: ErrorFields): Buffer {
  const byLetter = {
    S: severity,
    V: severity,
    C: fields.sqlstate,
    M: fields.message,
    D: fields.detail,
    H: fields.hint,
    P: fields.position,
    R: fields.routine,
  }
  const present = Object.entries(byLetter).filter(([, value]) => value !== undefined)
  return message(type, ...present.map(([letter, value]) => cstring(`${letter}${value}`)), cstring(''))
}
