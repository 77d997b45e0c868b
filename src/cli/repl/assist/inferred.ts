import { types } from 'node:util'
import { reference, type Entry } from './reference.ts'
import { classNameOf, memberNamesOf } from './runtime-members.ts'

/** Finds the names of columns, which may mean asking the mesh. Undefined if they cannot be known without a job. */
export type Columns = (signal: AbortSignal) => Promise<readonly string[] | undefined>

/** What is known of an expression that has not run. Each part may be missing. */
export interface Inferred {
  /** The value of a variable, of its property, or of a literal. */
  value?: unknown
  /** A value with the same members, if it has one of the language's types. */
  sample?: unknown
  /** The members of its type in the reference. */
  members?: ReadonlyMap<string, Entry> | undefined
  /** The name of that type. `Columns` is the `e` of a step's callback, `Row` a plain object, and `Builder` a udf. */
  type?: string | undefined
  /** Those of a DataFrame, of `e`, of a row, or of the rows in a dataset or an array. */
  columns?: Columns | undefined
  /** The names that a DataFrame was grouped by. */
  keys?: readonly string[] | undefined
  /** What `await` makes of it. */
  awaited?: Inferred
}

const SAMPLES: Readonly<Record<string, unknown>> = {
  string: '',
  number: 0,
  bigint: 0n,
  Map: new Map(),
  Set: new Set(),
}

export function ofValue(value: unknown): Inferred {
  if (types.isProxy(value)) return {}
  const type = classNameOf(value)
  const members = reference().get(type)?.members
  return members === undefined || members.size === 0 ? { value } : { value, type, members }
}

/** @param written A type as the reference writes it, such as `Promise<RDD<T>>`. */
export function ofType(written: string): Inferred {
  const [, promised] = /^Promise<(.*)>$/.exec(written) ?? []
  if (promised !== undefined) return { sample: Promise.prototype, awaited: ofType(promised) }
  if (written.endsWith('[]')) return { sample: [] }
  // Pick<DataFrame, "agg" | "count">
  const [, whole, picked = ''] = /^Pick<(.*), ("[^<>]*")>$/.exec(written) ?? []
  if (whole !== undefined) {
    const { members = [] } = ofType(whole)
    return { members: new Map([...members].filter(([name]) => picked.includes(`"${name}"`))) }
  }
  const type = /^\w*/.exec(written)?.[0] ?? ''
  if (Object.hasOwn(SAMPLES, type)) return { sample: SAMPLES[type] }
  const entry = reference().get(type)
  if (entry === undefined) return {}
  return entry.members.size === 0 && entry.result !== ''
    ? ofType(entry.result)
    : { type, members: entry.members }
}

/** The names that can follow its dot. */
export async function namesAfter(inferred: Inferred, signal: AbortSignal): Promise<readonly string[]> {
  const { members, type, columns } = inferred
  const value = inferred.value ?? inferred.sample
  if (type === 'Columns' || type === 'Row') return (await columns?.(signal)) ?? []
  return value === undefined ? [...(members?.keys() ?? [])] : memberNamesOf(value)
}
