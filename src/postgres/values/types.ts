import { isScalar, type DataType, type ScalarType, type TypedColumn } from '../../rows/types/data-type.ts'
import type { Field } from '../request.ts'

/** PostgreSQL's types, with the type that a parameter of each has in Shoal's SQL. */
export const SCALARS = {
  bool: { oid: 16, arrayOid: 1000, sql: 'BOOLEAN' },
  bytea: { oid: 17, arrayOid: 1001, sql: 'BLOB' },
  name: { oid: 19, arrayOid: 1003, sql: 'VARCHAR' },
  int8: { oid: 20, arrayOid: 1016, sql: 'BIGINT' },
  int2: { oid: 21, arrayOid: 1005, sql: 'SMALLINT' },
  int4: { oid: 23, arrayOid: 1007, sql: 'INTEGER' },
  text: { oid: 25, arrayOid: 1009, sql: 'VARCHAR' },
  json: { oid: 114, arrayOid: 199, sql: 'JSON' },
  float4: { oid: 700, arrayOid: 1021, sql: 'FLOAT' },
  float8: { oid: 701, arrayOid: 1022, sql: 'DOUBLE' },
  bpchar: { oid: 1042, arrayOid: 1014, sql: 'VARCHAR' },
  varchar: { oid: 1043, arrayOid: 1015, sql: 'VARCHAR' },
  date: { oid: 1082, arrayOid: 1182, sql: 'DATE' },
  time: { oid: 1083, arrayOid: 1183, sql: 'TIME' },
  timestamp: { oid: 1114, arrayOid: 1115, sql: 'TIMESTAMP' },
  timestamptz: { oid: 1184, arrayOid: 1185, sql: 'TIMESTAMPTZ' },
  interval: { oid: 1186, arrayOid: 1187, sql: 'INTERVAL' },
  numeric: { oid: 1700, arrayOid: 1231, sql: 'DECIMAL' },
  uuid: { oid: 2950, arrayOid: 2951, sql: 'UUID' },
  jsonb: { oid: 3802, arrayOid: 3807, sql: 'JSON' },
} as const

/** The OIDs of the enums and other own types of mirrors. Those of their arrays are odd. */
export const OWN_OIDS = { first: 2 ** 30, count: 2 ** 30 } as const

export type ScalarName = keyof typeof SCALARS

export interface PostgresType {
  name: ScalarName
  isArray: boolean
  /** Of the type or its items, if it only has the formats of `name`. */
  itemOid?: number
}

export function oidOf({ name, isArray }: PostgresType): number {
  return isArray ? SCALARS[name].arrayOid : SCALARS[name].oid
}

export function typeOfOid(oid: number): PostgresType | undefined {
  const names = Object.keys(SCALARS).filter((name): name is ScalarName => name in SCALARS)
  const name = names.find(each => SCALARS[each].oid === oid || SCALARS[each].arrayOid === oid)
  return name && { name, isArray: SCALARS[name].arrayOid === oid }
}

/** Like `typeOfOid`, but includes the own types of mirrors, which travel as text does. */
export function wireTypeOfOid(oid: number): PostgresType | undefined {
  const isOwn = oid >= OWN_OIDS.first && oid < OWN_OIDS.first + OWN_OIDS.count
  return isOwn ? { name: 'text', isArray: oid % 2 === 1, itemOid: oid - (oid % 2) } : typeOfOid(oid)
}

/** PostgreSQL's arrays are rectangular, so lists of lists are JSON, like structs and maps. */
export function postgresType(type: DataType): PostgresType {
  if (type.kind === 'list' && isScalar(type.item)) return { name: scalarName(type.item), isArray: true }
  return { name: isScalar(type) ? scalarName(type) : 'json', isArray: false }
}

export function fieldOf({ name, type }: TypedColumn): Field {
  const modifier = type.kind === 'decimal' ? (type.precision << 16) + type.scale + 4 : -1
  return { name, oid: oidOf(postgresType(type)), modifier }
}

/** As in CREATE TABLE. */
export function declaredName(type: DataType): string {
  if (type.kind === 'decimal') return `numeric(${type.precision}, ${type.scale})`
  return type.kind === 'list' && isScalar(type.item)
    ? `${declaredName(type.item)}[]`
    : postgresType(type).name
}

function scalarName(type: ScalarType): ScalarName {
  switch (type.kind) {
    case 'boolean':
      return 'bool'
    case 'integer':
      return integerName(type.isSigned ? type.bits : type.bits + 1)
    case 'float':
      return type.bits === 32 ? 'float4' : 'float8'
    case 'decimal':
    case 'bignum':
      return 'numeric'
    case 'blob':
      return 'bytea'
    case 'timestamp':
      return type.meaning === 'instant' ? 'timestamptz' : 'timestamp'
    case 'variant':
      return 'json'
    case 'json':
    case 'uuid':
    case 'date':
    case 'time':
    case 'timestamptz':
    case 'interval':
      return type.kind
    case 'text':
    case 'enum':
    case 'bit':
    case 'timetz':
    case 'null':
    case 'opaque':
      return 'text'
  }
}

function integerName(signedBits: number): ScalarName {
  if (signedBits <= 16) return 'int2'
  if (signedBits <= 32) return 'int4'
  return signedBits <= 64 ? 'int8' : 'numeric'
}
