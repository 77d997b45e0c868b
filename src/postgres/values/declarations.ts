import { hash } from 'node:crypto'
import { identifier, literal } from '../../sql/duckdb/sql-text.ts'
import { tokensOf } from '../../sql/parser/text/tokens.ts'
import type { MirrorFacts, SourceColumn } from '../../sql/serving.ts'
import { OPAQUE_TYPES } from './opaque-types.ts'
import { OWN_OIDS, SCALARS } from './types.ts'

/** How the analyzer and the catalog declare what mirrors record of their sources. No text of a record is run as SQL. */

const NAME_BYTES_MAX = 63
/** An interval's modifier has this precision if it declares none. */
const ANY_PRECISION = 0xffff
/** PostgreSQL has no index for a primary key of these. */
const UNORDERED = new Set('json jsonpath xml xid point line lseg box path polygon circle'.split(' '))

/** A type that PostgreSQL does not have built in: an enum, or a domain over text that stands in for any other. */
export interface OwnType {
  /** In the schema `public`. */
  name: string
  /** Of an enum, in their order. */
  labels: readonly string[] | undefined
  /** The one that clients see. It follows from the source's name, so all processes agree on it. The array's is one higher. */
  oid: number
}

export interface PrimaryKey {
  /** Of the constraint. */
  name: string
  columns: string[]
}

interface Table {
  name: string
  columns: readonly (MirrorFacts & { name: string })[]
}

/** The types that some tables need. */
export class Declarations {
  readonly types: OwnType[] = []
  readonly #byColumn = new Map<SourceColumn, OwnType>()
  /** Types, tables and indexes share their names. */
  readonly #names: Set<string>

  constructor(tables: readonly Table[]) {
    this.#names = new Set(tables.map(({ name }) => name))
    const sources = tables
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .flatMap(({ columns }) => columns.flatMap(({ source }) => (source && !isBuiltIn(source) ? source : [])))
    for (const group of Map.groupBy(sources, identityOf).values()) this.#addTypes(group)
  }

  /** Undefined if the column's type is built in. */
  ownTypeOf(source: SourceColumn): OwnType | undefined {
    return this.#byColumn.get(source)
  }

  /** As in CREATE TABLE. @param schema That of the own types, quoted. */
  typeSql(source: SourceColumn, schema: string): string {
    const own = this.ownTypeOf(source)
    const item = own
      ? `${schema}.${identifier(own.name)}`
      : `pg_catalog.${identifier(source.base)}${modifierSql(source)}`
    return source.isArray ? `${item}[]` : item
  }

  /** Undefined unless the table has a key that is known to be unique. Call it once for a table. */
  primaryKey({ name, columns }: Table): PrimaryKey | undefined {
    const key = columns
      .filter(({ keyPosition }) => keyPosition !== undefined)
      .toSorted((a, b) => a.keyPosition! - b.keyPosition!)
    const isUsable =
      key.length > 0 &&
      key.every(({ isAltered, source }) => !isAltered && !UNORDERED.has(source?.base ?? '')) &&
      !columns.some(each => isSystemColumn(each.name))
    return isUsable ? { name: this.#freeName(name, '_pkey'), columns: key.map(each => each.name) } : undefined
  }

  /**
   * Mirrors that were refreshed before and after ADD VALUE share a type, so that they can be joined. Labels in another order
   * get a type of their own.
   */
  #addTypes(sources: readonly SourceColumn[]): void {
    const variants: OwnType[] = []
    for (const source of sources) {
      const labels = labelsOf(source)
      let type = variants.find(each => isWithin(each.labels, labels) || isWithin(labels, each.labels))
      if (type === undefined) {
        const name = this.#freeName(nameOf(source))
        type = { name, labels, oid: this.#freeOid(nameOf(source)) }
        variants.push(type)
        this.types.push(type)
      }
      if (isWithin(type.labels, labels)) type.labels = labels
      this.#byColumn.set(source, type)
    }
  }

  #freeName(wanted: string, ending = ''): string {
    for (let count = 1; ; count++) {
      const suffix = count === 1 ? ending : `${ending}_${count}`
      const letters = Array.from(wanted).slice(0, NAME_BYTES_MAX)
      while (Buffer.byteLength(letters.join('') + suffix) > NAME_BYTES_MAX) letters.pop()
      const name = letters.join('') + suffix
      if (this.#names.has(name)) continue
      this.#names.add(name)
      return name
    }
  }

  #freeOid(name: string): number {
    const oid = OWN_OIDS.first + 2 * (hash('sha256', name, 'buffer').readUInt32BE() % (OWN_OIDS.count / 2))
    return this.types.some(each => each.oid === oid) ? this.#freeOid(`${name} `) : oid
  }
}

/** @param schema Quoted. */
export function createTypeSql({ name, labels }: OwnType, schema: string): string {
  const qualified = `${schema}.${identifier(name)}`
  return labels
    ? `CREATE TYPE ${qualified} AS ENUM (${labels.map(each => literal(each)).join()})`
    : `CREATE DOMAIN ${qualified} AS text`
}

export function constraintSql({ name, columns }: PrimaryKey): string {
  return `CONSTRAINT ${identifier(name)} PRIMARY KEY (${columns.map(identifier).join()})`
}

/** Only a view can have a column with such a name, such as the `xmin` of a bounding box. */
export function isSystemColumn(name: string): boolean {
  return /^(?:[xc]m(?:in|ax)|ctid|tableoid)$/.test(name)
}

function isBuiltIn({ base }: SourceColumn): boolean {
  return Object.hasOwn(SCALARS, base) || OPAQUE_TYPES.has(base)
}

/** In UTF-8, a label of a source with another encoding may be too long. Its enum then gets a stand-in. */
function labelsOf(source: SourceColumn): string[] | undefined {
  const labels = source.enum?.labels
  return labels?.every(each => Buffer.byteLength(each) <= NAME_BYTES_MAX) ? labels : undefined
}

function identityOf(source: SourceColumn): string {
  return JSON.stringify([labelsOf(source) && source.enum?.schema, nameOf(source)])
}

/** `extensions.vector(3)[]` gives `vector`. A text with a collation that ignores case, say, is named after that. */
function nameOf(source: SourceColumn): string {
  if (source.enum !== undefined) return source.enum.name
  if (source.base !== '') return source.base.replace(/^_(.*)/, '$1_array')
  const tokens = tokensOf(source.sql)
  const isCollated = tokens.some(({ kind, value }) => kind === 'word' && value === 'collate')
  const end = isCollated ? -1 : tokens.findIndex(({ kind, value }) => kind === 'sign' && value === '(')
  const name =
    tokens.findLast(({ kind }, at) => kind !== 'sign' && (end === -1 || at < end))?.value ?? 'unknown'
  const isPadded = /^(?:character\(|bpchar\b)/.test(source.sql)
  return isCollated ? `${isPadded ? 'char' : 'text'}_collate_${name}` : name
}

/** Whether all labels of the part occur in the whole, in the same order. */
function isWithin(part: readonly string[] = [], whole: readonly string[] = []): boolean {
  return whole.reduce((found, label) => found + Number(label === part[found]), 0) === part.length
}

/** The modifiers of strings and numerics have an offset of 4. A numeric's scale is in the lowest 11 bits, with a sign. */
function modifierSql({ base, modifier }: SourceColumn): string {
  if (modifier < 0) return ''
  if (base === 'bpchar' || base === 'varchar') return `(${modifier - 4})`
  if (base === 'numeric') return `(${(modifier - 4) >> 16}, ${(((modifier - 4) & 0x7ff) ^ 0x400) - 0x400})`
  if (base !== 'interval') return `(${modifier})`
  const precision = modifier & ANY_PRECISION
  return `(${modifier >> 16}${precision === ANY_PRECISION ? '' : `, ${precision}`})`
}
