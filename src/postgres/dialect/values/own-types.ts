import type { SourceColumn } from '../../../sql/serving.ts'
import type { Declarations, OwnType } from '../../values/declarations.ts'
import { enumConstant } from './source-types.ts'
import { STAND_IN_PREFIX, type Value } from './value.ts'

/**
 * A mirror is a table that copies one of PostgreSQL. Its columns may have types that are not built in: enums, and types such as
 * `citext`, for which a domain over text is a *stand-in*. Each has two OIDs. The analyzer, an embedded PostgreSQL that resolves a
 * query's names and types, assigns one when it creates the type. Clients see another, which is the same in every process.
 */

/** The OIDs that the analyzer's PostgreSQL has given to an enum or a stand-in. */
export interface TypeOids {
  oid: number
  arrayOid: number
  /** Those of an enum's labels, in their order. */
  labelOids: readonly number[]
}

/** The types of one query's mirrors that are not built in. */
export class OwnTypes {
  readonly #declarations: Declarations
  readonly #entries: readonly (TypeOids & { type: OwnType })[]

  /** @param oids In the order of the declared types. */
  constructor(declarations: Declarations, oids: readonly TypeOids[]) {
    this.#declarations = declarations
    this.#entries = declarations.types.map((type, at) => ({ ...oids[at]!, type }))
  }

  /** Their names for the translation, by the analyzer's OIDs. All enums have one name, since the analyzer has told them apart. */
  get names(): [number, string][] {
    return this.#entries.flatMap(({ oid, arrayOid, type }): [number, string][] => [
      [oid, valueType(type)],
      [arrayOid, `_${valueType(type)}`],
    ])
  }

  get standIns(): OwnType[] {
    return this.#declarations.types.filter(({ labels }) => labels === undefined)
  }

  ofColumn(source: SourceColumn): OwnType | undefined {
    return this.#declarations.ownTypeOf(source)
  }

  /** @param oid The analyzer's, of the type or of its array. */
  find(oid: number): { type: OwnType; isArray: boolean } | undefined {
    const entry = this.#entries.find(each => each.oid === oid || each.arrayOid === oid)
    return entry && { type: entry.type, isArray: entry.arrayOid === oid }
  }

  /** The constant for the OID of an enum's label. */
  label(oid: number): Value {
    const { type, labelOids } = this.#entries.find(each => each.labelOids.includes(oid))!
    return enumConstant(type, type.labels![labelOids.indexOf(oid)]!)
  }

  /** Converts an OID of the analyzer to the one that clients see. Those of other types stay as they are. */
  toClient(oid: number): number {
    const own = this.find(oid)
    return own === undefined ? oid : own.type.oid + Number(own.isArray)
  }

  /** The reverse of `toClient`. Undefined unless it is one of these types. */
  fromClient(oid: number): number | undefined {
    const entry = this.#entries.find(({ type }) => type.oid === oid || type.oid + 1 === oid)
    return entry && (entry.type.oid === oid ? entry.oid : entry.arrayOid)
  }
}

export function valueType({ name, labels }: OwnType): string {
  return labels ? 'anyenum' : STAND_IN_PREFIX + name
}
