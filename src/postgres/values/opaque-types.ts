import { cstring, int32, int64, sized } from '../wire/encoding.ts'
import { arrayEncoder, binaryEncoder, floatBytes } from './binary.ts'
import { clockMicros } from './times.ts'
import type { ScalarName } from './types.ts'

type Encode = (text: string) => Buffer

/** The bits of a range's first byte. */
const RANGE = { isEmpty: 1, hasLower: 2, hasUpper: 4, lacksLower: 8, lacksUpper: 16 } as const
/** PostgreSQL's own numbers for IPv4 and IPv6, by the bytes of an address. */
const FAMILIES: Readonly<Record<number, number>> = { 4: 2, 16: 3 }

/**
 * The built-in types that a mirror's column can have although Shoal lacks their operators. Their values stay text, and
 * `encode` converts that to the binary format.
 */
export const OPAQUE_TYPES: ReadonlyMap<string, { oid: number; arrayOid: number; encode?: Encode }> = new Map(
  Object.entries({
    timetz: { oid: 1266, arrayOid: 1270, encode: zonedTime },
    money: { oid: 790, arrayOid: 791, encode: money },
    inet: { oid: 869, arrayOid: 1041, encode: network(false) },
    cidr: { oid: 650, arrayOid: 651, encode: network(true) },
    macaddr: { oid: 829, arrayOid: 1040, encode: hexadecimal },
    macaddr8: { oid: 774, arrayOid: 775, encode: hexadecimal },
    bit: { oid: 1560, arrayOid: 1561, encode: bits },
    varbit: { oid: 1562, arrayOid: 1563, encode: bits },
    xml: { oid: 142, arrayOid: 143, encode: (text: string) => Buffer.from(text) },
    oid: { oid: 26, arrayOid: 1028, encode: (text: string) => int32(Number(text) | 0) },
    tsvector: { oid: 3614, arrayOid: 3643, encode: lexemes },
    point: { oid: 600, arrayOid: 1017, encode: coordinates },
    lseg: { oid: 601, arrayOid: 1018, encode: coordinates },
    box: { oid: 603, arrayOid: 1020, encode: coordinates },
    line: { oid: 628, arrayOid: 629, encode: coordinates },
    circle: { oid: 718, arrayOid: 719, encode: coordinates },
    int4range: { oid: 3904, arrayOid: 3905, encode: range('int4') },
    int8range: { oid: 3926, arrayOid: 3927, encode: range('int8') },
    numrange: { oid: 3906, arrayOid: 3907, encode: range('numeric') },
    daterange: { oid: 3912, arrayOid: 3913, encode: range('date') },
    tsrange: { oid: 3908, arrayOid: 3909, encode: range('timestamp') },
    tstzrange: { oid: 3910, arrayOid: 3911, encode: range('timestamptz') },
    int4multirange: { oid: 4451, arrayOid: 6150, encode: ranges('int4') },
    int8multirange: { oid: 4536, arrayOid: 6157, encode: ranges('int8') },
    nummultirange: { oid: 4532, arrayOid: 6151, encode: ranges('numeric') },
    datemultirange: { oid: 4535, arrayOid: 6155, encode: ranges('date') },
    tsmultirange: { oid: 4533, arrayOid: 6152, encode: ranges('timestamp') },
    tstzmultirange: { oid: 4534, arrayOid: 6153, encode: ranges('timestamptz') },
    char: { oid: 18, arrayOid: 1002 },
    tid: { oid: 27, arrayOid: 1010 },
    xid: { oid: 28, arrayOid: 1011 },
    xid8: { oid: 5069, arrayOid: 271 },
    path: { oid: 602, arrayOid: 1019 },
    polygon: { oid: 604, arrayOid: 1027 },
    pg_lsn: { oid: 3220, arrayOid: 3221 },
    tsquery: { oid: 3615, arrayOid: 3645 },
    jsonpath: { oid: 4072, arrayOid: 4073 },
  }),
)

/** Undefined unless it is one of these types or its array, and has a binary format here. */
export function opaqueEncoder(oid: number): Encode | undefined {
  const type = OPAQUE_TYPES.values().find(each => each.oid === oid || each.arrayOid === oid)
  return type?.encode && (type.oid === oid ? type.encode : arrayEncoder(type.encode, type.oid))
}

/** The offset counts seconds to the west. */
function zonedTime(text: string): Buffer {
  const [clock, offset] = text.split(/(?=[+-])/)
  return Buffer.concat([int64(clockMicros(clock!)), int32(Number(-clockMicros(offset!) / 1_000_000n))])
}

/** In all locales, the digits are the number of the smallest unit. */
function money(text: string): Buffer {
  const units = BigInt(text.replaceAll(/\D/g, ''))
  return int64(/[-(]/.test(text) ? -units : units)
}

function hexadecimal(text: string): Buffer {
  return Buffer.from(text.replaceAll(':', ''), 'hex')
}

function network(isCidr: boolean): Encode {
  return text => {
    const [address, mask] = text.split('/')
    const [before, after] = address!.split('::').map(addressBytes)
    const bytes = after
      ? [...before!, ...Buffer.alloc(16 - before!.length - after.length), ...after]
      : before!
    return Buffer.of(
      FAMILIES[bytes.length]!,
      Number(mask ?? 8 * bytes.length),
      Number(isCidr),
      bytes.length,
      ...bytes,
    )
  }
}

/** An IPv6 address may end with an IPv4 address. */
function addressBytes(groups: string): number[] {
  return (groups.match(/[^:]+/g) ?? []).flatMap(group =>
    group.includes('.') ? group.split('.').map(Number) : [...hexadecimal(group.padStart(4, '0'))],
  )
}

function bits(text: string): Buffer {
  const bytes = (text.match(/.{1,8}/g) ?? []).map(each => Number.parseInt(each.padEnd(8, '0'), 2))
  return Buffer.concat([int32(text.length), Buffer.from(bytes)])
}

/** Of `'cat':3,5A 'it''s'`. A position has its weight in the upper two of 16 bits. */
function lexemes(text: string): Buffer {
  const entries = Array.from(text.matchAll(/'((?:[^']|'')*)'(\S*)/g), ([, word, places]) => {
    const positions = Array.from(
      places!.matchAll(/(\d+)([A-C]?)/g),
      ([, at, weight]) => ('DCBA'.indexOf(weight || 'D') << 14) | Number(at),
    )
    const numbers = [positions.length, ...positions].flatMap(each => [each >> 8, each & 0xff])
    return Buffer.concat([cstring(word!.replaceAll(/(['\\])\1/g, '$1')), Buffer.from(numbers)])
  })
  return Buffer.concat([int32(entries.length), ...entries])
}

function coordinates(text: string): Buffer {
  return Buffer.concat((text.match(/[-+.\w]+/g) ?? []).map(each => floatBytes(each, 8)))
}

function range(name: ScalarName): Encode {
  const encode = binaryEncoder({ name, isArray: false })!
  return text => {
    if (text === 'empty') return Buffer.of(RANGE.isEmpty)
    const bounds = text.slice(1, -1).replaceAll('"', '').split(',')
    const lower = bounds[0] === '' ? RANGE.lacksLower : Number(text.startsWith('[')) * RANGE.hasLower
    const upper = bounds[1] === '' ? RANGE.lacksUpper : Number(text.endsWith(']')) * RANGE.hasUpper
    const values = bounds.filter(each => each !== '').map(each => sized(encode(each)))
    return Buffer.concat([Buffer.of(lower | upper), ...values])
  }
}

function ranges(name: ScalarName): Encode {
  const encode = range(name)
  return text => {
    const parts = text.match(/[[(][^\])]*[\])]/g) ?? []
    return Buffer.concat([int32(parts.length), ...parts.map(each => sized(encode(each)))])
  }
}
