import { isScalar, type DataType } from '../../rows/types/data-type.ts'
import { isSameType } from '../../rows/types/duckdb-types.ts'
import { fieldStep } from '../duckdb/values/file-values.ts'
import type { Expression } from '../parser/tree.ts'

/**
 * The lineage of a value is a list of flows. That of `{ seen: [t.visit.ts] }` has one: from the path `.ts` of the column
 * `visit`, to the path `.seen []` of the value.
 */
export type ValueLineage = readonly Flow[]

export interface Flow {
  source: Source
  /** The part of the source that is read. */
  from: Path
  /** The type of that part, with its meaning. Undefined if only DuckDB knows it. */
  type: DataType | undefined
  /** The part of the value that it becomes. */
  to: Path
  how: Derivation
}

/** A column of one of the query's tables, or an expression that yields new values, such as a constant or a cast. */
export type Source =
  | { id: number; kind: 'column'; table: string; index: number; name: string }
  | { id: number; kind: 'expression'; expression: Expression }

/**
 * - `passed`: it is the source's own value, as in `max(x)` or `coalesce(x, y)`
 * - `adjusted`: another value of its kind, as in `date_trunc('day', x)` or `x + INTERVAL 1 HOUR`
 * - `printed`: text that contains it, as in `x::VARCHAR` or `trim(x)`
 * - `computed`: it merely depends on the source
 * - `unknown`: any of these, for any part of the value
 */
export type Derivation = 'passed' | 'adjusted' | 'printed' | 'computed' | 'unknown'

/** Its steps are the constants below, and `fieldStep(name)`. */
export type Path = readonly string[]

export const ELEMENTS = '[]'
export const MAP_KEYS = '{key}'
export const MAP_VALUES = '{}'

export function ofSource(source: Source, type: DataType | undefined): ValueLineage {
  return [{ source, from: [], type, to: [], how: 'passed' }]
}

/** A value that is any one of these. */
export function anyOf(values: readonly ValueLineage[]): ValueLineage {
  if (values.length === 1) return values[0]!
  const flows = new Map<string, Flow>()
  for (const flow of values.flat())
    flows.set(`${flow.source.id} ${flow.how} ${flow.from.join('\0')}\n${flow.to.join('\0')}`, flow)
  return [...flows.values()]
}

/** A value that is made of these in another way than by passing them on. */
export function derived(how: Exclude<Derivation, 'passed'>, values: readonly ValueLineage[]): ValueLineage {
  const flows = values.flat().map((flow): Flow => ({ ...flow, to: [], how: inTurn(flow.how, how) }))
  // Nobody asks which constants a value depends on, and long formulas have many.
  return anyOf(
    flows.filter(flow => flow.how !== 'computed' || flow.source.kind === 'column').map(flow => [flow]),
  )
}

function inTurn(first: Derivation, second: Derivation): Derivation {
  if (first === 'passed' || first === second) return second
  const both = [first, second]
  return both.includes('unknown') && both.includes('adjusted') ? 'unknown' : 'computed'
}

/** The flows that the value itself may come from. */
export function candidatesOf(value: ValueLineage): ValueLineage {
  return value.filter(({ how, type }) => how !== 'computed' && how !== 'printed' && type?.kind !== 'null')
}

/** Whether all that a value may be are scalars of columns, unchanged and of the same type. */
export function isOfOneType(value: ValueLineage): boolean {
  const flows = candidatesOf(value)
  return flows.every(
    ({ source, how, to, type }) =>
      source.kind === 'column' &&
      how === 'passed' &&
      to.length === 0 &&
      type !== undefined &&
      isScalar(type) &&
      isSameType(type, flows[0]!.type),
  )
}

/** A list, map or struct that has the value at this step. */
export function nested(step: string, value: ValueLineage): ValueLineage {
  return value.map(flow => ({ ...flow, to: [step, ...flow.to] }))
}

/** What a list, map or struct has at this step. */
export function partOf(value: ValueLineage, step: string): ValueLineage {
  return value.flatMap((flow): Flow[] => {
    if (flow.to.length > 0) return flow.to[0] === step ? [{ ...flow, to: flow.to.slice(1) }] : []
    if (flow.how !== 'passed' || flow.type === undefined || flow.type.kind === 'null') return [flow]
    // Texts and JSON take subscripts too.
    if (isScalar(flow.type)) return [{ ...flow, how: 'unknown' }]
    const type = partTypes(flow.type).get(step)
    return type === undefined ? [] : [{ ...flow, from: [...flow.from, step], type }]
  })
}

/** The steps into a value, in the order of its fields. It has none if it is a scalar, or if its type is unknown. */
export function stepsOf(value: ValueLineage): string[] {
  const steps = value.flatMap(({ to, how, type }) => {
    if (to.length > 0) return to[0]!
    return how === 'passed' && type !== undefined ? [...partTypes(type).keys()] : []
  })
  return [...new Set(steps)]
}

/** The steps to the fields of a struct. Other values have none. */
export function fieldStepsOf(value: ValueLineage): string[] {
  return stepsOf(value).filter(step => step.startsWith('.'))
}

/** `value[key]` or `value.key`. @param key Undefined unless it is a constant. */
export function subscript(value: ValueLineage, key: unknown): ValueLineage {
  const steps = stepsOf(value)
  const items = steps.find(step => step === ELEMENTS || step === MAP_VALUES)
  if (items !== undefined) return partOf(value, items)
  if (typeof key === 'string') return partOf(value, fieldStep(key))
  const field = typeof key === 'number' ? steps[key - 1] : undefined
  return field === undefined ? derived('unknown', [value]) : partOf(value, field)
}

/** The fields of `(1, 2)` have no names, and go by their positions. */
export function stepToField(name: string, index: number): string {
  return fieldStep(name || `#${index + 1}`)
}

/** The types that are nested directly in a type, by their steps. */
export function partTypes(type: DataType): Map<string, DataType> {
  if (isScalar(type)) return new Map()
  if (type.kind === 'list') return new Map([[ELEMENTS, type.item]])
  if (type.kind === 'map')
    return new Map([
      [MAP_KEYS, type.key],
      [MAP_VALUES, type.value],
    ])
  return new Map(type.fields.map((field, at) => [stepToField(field.name, at), field.type]))
}

/** Whether a path is the other one, or leads further. */
export function startsWith(path: Path, prefix: Path): boolean {
  return prefix.every((step, at) => step === path[at])
}
