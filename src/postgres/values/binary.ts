import { BodyReader, int16, int32, int64, utf8 } from '../wire/encoding.ts'
import { arrayBytes, arrayItems } from './arrays.ts'
import { numericBytes, numericText } from './numeric.ts'
import {
  clockMicros,
  clockText,
  dateText,
  daysOf,
  intervalOf,
  intervalText,
  timestampMicros,
  timestampText,
} from './times.ts'
import { SCALARS, type PostgresType, type ScalarName } from './types.ts'

/** PostgreSQL's binary format. Results are converted from their text and parameters to it, so both formats agree. */

interface Codec {
  encode: (text: string) => Buffer
  decode: (reader: BodyReader) => string
}

const TEXT: Codec = { encode: text => Buffer.from(text), decode: reader => utf8(reader.rest()) }

const CODECS: Record<ScalarName, Codec> = {
  text: TEXT,
  name: TEXT,
  bpchar: TEXT,
  varchar: TEXT,
  json: TEXT,
  // The first byte is the version of the format.
  jsonb: { encode: text => Buffer.from(`\u0001${text}`), decode: reader => utf8(reader.rest()).slice(1) },
  bool: {
    encode: text => Buffer.of(Number(text === 't')),
    decode: reader => (reader.bytes(1)[0] === 0 ? 'f' : 't'),
  },
  bytea: {
    encode: text => Buffer.from(text.slice(2), 'hex'),
    decode: reader => `\\x${reader.rest().toString('hex')}`,
  },
  uuid: {
    encode: text => Buffer.from(text.replaceAll('-', ''), 'hex'),
    decode: reader => reader.bytes(16).toString('hex'),
  },
  int2: { encode: text => int16(Number(text)), decode: reader => String(reader.int16()) },
  int4: { encode: text => int32(Number(text)), decode: reader => String(reader.int32()) },
  int8: { encode: text => int64(BigInt(text)), decode: reader => String(reader.int64()) },
  float4: { encode: text => floatBytes(text, 4), decode: reader => floatText(reader.bytes(4).readFloatBE()) },
  float8: {
    encode: text => floatBytes(text, 8),
    decode: reader => floatText(reader.bytes(8).readDoubleBE()),
  },
  numeric: { encode: numericBytes, decode: numericText },
  date: { encode: text => int32(daysOf(text)), decode: reader => dateText(reader.int32()) },
  time: { encode: text => int64(clockMicros(text)), decode: reader => clockText(reader.int64()) },
  timestamp: {
    encode: text => int64(timestampMicros(text)),
    decode: reader => timestampText(reader.int64(), ''),
  },
  timestamptz: {
    encode: text => int64(timestampMicros(text)),
    decode: reader => timestampText(reader.int64(), '+00'),
  },
  interval: {
    encode(text) {
      const { micros, days, months } = intervalOf(text)
      return Buffer.concat([int64(micros), int32(days), int32(months)])
    },
    decode: reader => intervalText({ micros: reader.int64(), days: reader.int32(), months: reader.int32() }),
  },
}

/** Undefined if the binary format is the text itself. */
export function binaryEncoder({ name, isArray, itemOid }: PostgresType): Codec['encode'] | undefined {
  const { encode } = CODECS[name]
  if (!isArray) return encode === TEXT.encode ? undefined : encode
  return arrayEncoder(encode, itemOid ?? SCALARS[name].oid)
}

export function arrayEncoder(encode: Codec['encode'], itemOid: number): Codec['encode'] {
  return text =>
    arrayBytes(
      arrayItems(text).map(item => (item === null ? null : encode(item))),
      itemOid,
    )
}

export function textOfBinary(name: ScalarName, bytes: Uint8Array): string {
  const reader = new BodyReader(bytes)
  const text = CODECS[name].decode(reader)
  reader.end()
  return text
}

export function floatBytes(text: string, size: 4 | 8): Buffer {
  const bytes = Buffer.allocUnsafe(size)
  if (size === 4) bytes.writeFloatBE(Number(text))
  else bytes.writeDoubleBE(Number(text))
  return bytes
}

function floatText(value: number): string {
  return Object.is(value, -0) ? '-0' : String(value)
}
