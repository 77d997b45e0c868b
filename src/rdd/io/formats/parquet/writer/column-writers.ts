import { types } from 'node:util'
import { isScalar, type TypedColumn } from '../../../../../rows/types/data-type.ts'
import type { DeclaredScalar, DeclaredType } from '../../../../../rows/types/declared-types.ts'
import { sqlName } from '../../../../../rows/types/duckdb-types.ts'
import { isRecord } from '../../schema/row-schema.ts'
import { parquetElement } from '../parquet-types.ts'
import { LeafColumn } from './leaf-column.ts'
import { encoderOf } from './leaf-encoders.ts'
import type { SchemaElement } from './metadata.ts'

/** Splits values into the leaves of their type, with the definition and repetition levels of the Parquet standard. */

export interface ColumnWriter {
  /** The schema in depth-first order. */
  elements: SchemaElement[]
  leaves: LeafColumn[]
  /** The leaf of a VARCHAR, which takes every string as it is. */
  textLeaf?: LeafColumn
  /** The same for a DOUBLE and numbers. */
  doubleLeaf?: LeafColumn
  /** @throws Mismatch */
  add: (value: unknown, repetition: number) => void
}

/** Where a value is in the schema. */
export interface SchemaPlace {
  path: string[]
  /** The definition level of a null here. */
  definition: number
  /** The number of enclosing lists and maps. */
  repetition: number
  /** Serializes the values of the type JSON. */
  toJson: (value: unknown, path: readonly string[]) => string
  /** Refuses a map with two keys that are stored alike, such as equal Dates. Parquet allows that, but DuckDB does not. */
  hasUniqueKeys?: boolean
  /** A TIMESTAMP of instants is stored in milliseconds, instead of microseconds. */
  hasMilliseconds?: boolean
}

/** A value that does not fit its type. */
export class Mismatch extends Error {
  readonly value: unknown
  /** The names and indexes that lead to the value. Each enclosing writer adds its own. */
  readonly path: (string | number)[] = []
  /** Set if the value is a record with a field that its type lacks. */
  field: string | undefined
  /** Set if the value does not fit a scalar type. */
  readonly scalar: DeclaredScalar | undefined

  constructor(value: unknown, reason: string, scalar?: DeclaredScalar) {
    super(reason)
    this.value = value
    this.scalar = scalar
  }
}

/** The fields of a struct or a row. Missing ones are null. */
export function recordWriter(fields: ReadonlyMap<string, ColumnWriter>): ColumnWriter {
  const names = [...fields.keys()]
  const indexes = new Map(names.map((name, at) => [name, at]))
  const writers = [...fields.values()]
  const adders = writers.map(({ add }) => add)
  const textLeaves = writers.map(({ textLeaf }) => textLeaf)
  const doubleLeaves = writers.map(({ doubleLeaf }) => doubleLeaf)
  const isInherited = names.map(name => name in Object.prototype)
  /** For each field, the number of the last record that had it. */
  const filledBy = new Float64Array(names.length)
  let serial = 0
  const add = (record: unknown, repetition: number): void => {
    if (!isRecord(record)) throw new Mismatch(record, 'a struct takes an object')
    serial++
    let at = -1
    let filled = 0
    try {
      for (const name in record) {
        at = names[filled] === name ? filled : (indexes.get(name) ?? -1)
        if (at < 0) checkUnknown(record, name)
        else {
          const value = record[name]
          // These two are most values, and the calls through `adders` cannot be inlined.
          let leaf: LeafColumn | undefined
          if (typeof value === 'number' && (leaf = doubleLeaves[at])) leaf.addDouble(value)
          else if (typeof value === 'string' && (leaf = textLeaves[at])) leaf.addText(value)
          else adders[at]!(value, repetition)
          leaf?.addLevels(leaf.place.definitionMax, repetition)
          filledBy[at] = serial
          filled++
        }
      }
      // A class may have getters for the others.
      for (at = 0; filled < names.length && at < names.length; at++)
        if (filledBy[at] !== serial) adders[at]!(isInherited[at] ? null : record[names[at]!], repetition)
    } catch (error) {
      throw at < 0 ? error : within(error, names[at]!)
    }
  }
  return {
    elements: writers.flatMap(({ elements }) => elements),
    leaves: writers.flatMap(({ leaves }) => leaves),
    add,
  }
}

function checkUnknown(record: Record<string, unknown>, field: string): void {
  if (Object.hasOwn(record, field) && record[field] !== undefined)
    throw Object.assign(new Mismatch(record, `the struct has no field "${field}"`), { field })
}

export function writerOf(type: DeclaredType, place: SchemaPlace): ColumnWriter {
  if (isScalar(type)) return leafWriter(type, place, 'OPTIONAL')
  const inner = { ...place, definition: place.definition + 1 }
  const { elements, leaves, add } =
    type.kind === 'struct'
      ? structWriter(type.fields, inner)
      : type.kind === 'list'
        ? listWriter(type.item, inner)
        : mapWriter(type.key, type.value, inner)
  const name = type.kind === 'list' ? 'LIST' : 'MAP'
  const group: Partial<SchemaElement> =
    type.kind === 'struct'
      ? { num_children: type.fields.length }
      : { num_children: 1, converted_type: name, logical_type: { type: name } }
  return {
    elements: [{ name: place.path.at(-1)!, repetition_type: 'OPTIONAL', ...group }, ...elements],
    leaves,
    add(value, repetition) {
      if (value === null || value === undefined) addEmpty(leaves, place, repetition)
      else add(value, repetition)
    },
  }
}

function leafWriter(
  type: DeclaredScalar,
  place: SchemaPlace,
  presence: 'OPTIONAL' | 'REQUIRED',
): ColumnWriter {
  const { path, definition, toJson, hasMilliseconds = false } = place
  const put = encoderOf(type, hasMilliseconds)
  const element = { name: path.at(-1)!, repetition_type: presence, ...parquetElement(type, hasMilliseconds) }
  const definitionMax = presence === 'OPTIONAL' ? definition + 1 : definition
  const leaf = new LeafColumn({ element, path, definitionMax, repetitionMax: place.repetition })
  const isJson = type.kind === 'json'
  return {
    elements: [element],
    leaves: [leaf],
    ...(type.kind === 'text' && { textLeaf: leaf }),
    ...(type.kind === 'float' && type.bits === 64 && { doubleLeaf: leaf }),
    add(value, repetition) {
      if (value === null || value === undefined) leaf.addLevels(definition, repetition)
      else if (put(leaf, isJson ? toJson(value, path) : value)) leaf.addLevels(definitionMax, repetition)
      else throw new Mismatch(value, `it does not fit ${sqlName(type)}`, type)
    },
  }
}

function structWriter(fields: readonly TypedColumn<DeclaredType>[], place: SchemaPlace): ColumnWriter {
  const placeOf = (name: string): SchemaPlace => ({ ...place, path: [...place.path, name] })
  return recordWriter(new Map(fields.map(({ name, type }) => [name, writerOf(type, placeOf(name))])))
}

function listWriter(type: DeclaredType, place: SchemaPlace): ColumnWriter {
  const inner = repeated(place, 'list', 'element')
  const { elements, leaves, add } = writerOf(type, inner)
  return {
    elements: [{ name: 'list', repetition_type: 'REPEATED', num_children: 1 }, ...elements],
    leaves,
    add(list, repetition) {
      const items = types.isSet(list) ? [...list] : list
      if (!Array.isArray(items) && !types.isTypedArray(items))
        throw new Mismatch(list, 'a list takes an array, a typed array or a Set')
      if (items.length === 0) addEmpty(leaves, place, repetition)
      let at = 0
      try {
        for (; at < items.length; at++) add(items[at], at === 0 ? repetition : inner.repetition)
      } catch (error) {
        throw within(error, at)
      }
    },
  }
}

function mapWriter(keyType: DeclaredScalar, valueType: DeclaredType, place: SchemaPlace): ColumnWriter {
  const keys = leafWriter(keyType, repeated(place, 'key_value', 'key'), 'REQUIRED')
  const values = writerOf(valueType, repeated(place, 'key_value', 'value'))
  const leaves = [...keys.leaves, ...values.leaves]
  const keyLeaf = keys.leaves[0]!
  const keyOf = keyParser(keyType)
  return {
    elements: [
      { name: 'key_value', repetition_type: 'REPEATED', num_children: 2 },
      ...keys.elements,
      ...values.elements,
    ],
    leaves,
    add(map, repetition) {
      if (!types.isMap(map) && !isRecord(map)) throw new Mismatch(map, 'a map takes a Map or an object')
      const entries = types.isMap(map) ? [...map] : Object.entries(map)
      if (entries.length === 0) addEmpty(leaves, place, repetition)
      const storedKeys = place.hasUniqueKeys && entries.length > 1 ? new Set<string>() : undefined
      for (const [at, [key, value]] of entries.entries()) {
        if (key === null || key === undefined) throw new Mismatch(map, 'the key of a map cannot be null')
        const keyStart = keyLeaf.length
        try {
          keys.add(typeof key === 'string' ? keyOf(key) : key, at === 0 ? repetition : place.repetition + 1)
          values.add(value, at === 0 ? repetition : place.repetition + 1)
        } catch (error) {
          throw within(error, typeof key === 'string' ? key : at)
        }
        storedKeys?.add(keyLeaf.bytes.toString('latin1', keyStart, keyLeaf.length))
      }
      if (storedKeys !== undefined && storedKeys.size < entries.length)
        throw new Mismatch(map, `two keys of the map are the same ${sqlName(keyType)}`)
    },
  }
}

/** Maps are read as objects, whose keys are text. Text that is no such key stays as it is, and then does not fit. */
function keyParser({ kind }: DeclaredScalar): (key: string) => unknown {
  if (kind === 'integer') return key => (/^(?:0|-?[1-9]\d*)$/.test(key) ? BigInt(key) : key)
  if (kind === 'float') return key => (String(Number(key)) === key ? Number(key) : key)
  return kind === 'boolean' ? key => (/^(?:true|false)$/.test(key) ? key === 'true' : key) : key => key
}

/** The place of the items of a list or map. */
function repeated(place: SchemaPlace, ...names: string[]): SchemaPlace {
  const { path, definition, repetition } = place
  return { ...place, path: [...path, ...names], definition: definition + 1, repetition: repetition + 1 }
}

/** Records that nothing is below this place. */
function addEmpty(leaves: readonly LeafColumn[], { definition }: SchemaPlace, repetition: number): void {
  for (const leaf of leaves) leaf.addLevels(definition, repetition)
}

function within(error: unknown, step: string | number): unknown {
  if (error instanceof Mismatch) error.path.unshift(step)
  return error
}
