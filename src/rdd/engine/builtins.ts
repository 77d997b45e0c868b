import { ShoalError } from '../../base/errors.ts'
import { generateFunction } from '../../rows/codec/generated-function.ts'
import type { ClosureRef, FunctionRef } from '../plan/plan.ts'
import { FILE_READERS } from '../io/formats/file-readers.ts'
import { FILE_WRITERS } from '../io/formats/file-writers.ts'
import { KEY_BUILTINS } from './builtins/key-builtins.ts'
import { POSITION_BUILTINS, POSITION_MODELS } from './builtins/position-builtins.ts'
import { RESULT_BUILTINS } from './builtins/result-builtins.ts'
import { COPY_BUILTINS } from './builtins/copy-builtins.ts'
import { S3_BUILTINS } from './builtins/s3-builtins.ts'
import { SAMPLING_BUILTINS, SAMPLING_MODELS } from './builtins/sampling-builtins.ts'
import { SHARED_BUILTINS, SHARED_MODELS } from './builtins/shared-builtins.ts'
import { SKETCH_BUILTINS } from './builtins/sketch-builtins.ts'
import { STREAM_BUILTINS, STREAM_MODELS } from './builtins/stream-builtins.ts'
import type { BuiltinFactory } from '../task/stream-step.ts'

/**
 * The built-in functions, by the names that plans use. Add the factory of a new one here, or in `builtins/` if it takes
 * a whole partition or needs the engine's ordering, equality or codec.
 *
 * A factory receives the functions that the builtin wraps, then its plain arguments, and returns the function to run.
 * Factories in this file may refer only to their parameters and standard globals: each pipeline recompiles them from
 * source, because a shared function carries the type feedback of all earlier jobs and runs up to three times slower. A
 * function may serve several stages (stage-functions.ts), so it must hold no state between partitions.
 */

type Fn = ReturnType<BuiltinFactory>
type Unary = (value: unknown) => unknown
type Binary = (left: unknown, right: unknown) => unknown
type Pair = readonly [unknown, unknown]
/** A row of a cogroup: the key and the values of each parent. */
type Grouped = readonly [unknown, readonly (readonly unknown[])[]]

const RECORD_BUILTINS: Record<string, BuiltinFactory> = {
  identity: () => (value: unknown) => value,
  first: () => (left: unknown) => left,
  compose: (inner: Unary, outer: Unary) => (value: unknown) => outer(inner(value)),
  /** A promise passes through unchanged, so that the filter can reject it. */
  not: (fn: Unary) => (value: unknown) => {
    const is = fn(value)
    return is instanceof Promise ? is : !is
  },
  /** sum: `other` adds values that are not numbers. */
  add: (other: Binary) => (sum: unknown, value: unknown) =>
    typeof sum === 'number' && typeof value === 'number' ? sum + value : other(sum, value),

  // Pairs
  pairKey: () => (pair: Pair) => pair[0],
  pairValue: () => (pair: Pair) => pair[1],
  swap: () => (pair: Pair) => [pair[1], pair[0]],
  keyBy: (key: Unary) => (value: unknown) => [key(value), value],
  keyByPairKey: (key: Unary) => (pair: Pair) => [key(pair[0]), pair],
  withNull: () => (value: unknown) => [value, null],
  mapValues: (fn: Unary) => (pair: Pair) => [pair[0], fn(pair[1])],
  flatMapValues: (fn: (value: unknown) => Iterable<unknown>) => (pair: Pair) => {
    const values = fn(pair[1])
    if (!Array.isArray(values)) {
      return (function* () {
        for (const value of values) yield [pair[0], value]
      })()
    }
    const out: unknown[] = []
    for (const value of values) out.push([pair[0], value])
    return out
  },

  // Rows of a cogroup
  groupedValues: () => (row: Grouped) => [row[0], row[1][0]],
  reduceGrouped: (fn: Binary) => (row: Grouped) => {
    const values = row[1][0]!
    let result = values[0]
    for (let i = 1; i < values.length; i++) result = fn(result, values[i])
    if (result instanceof Promise)
      throw new TypeError('values were combined to a promise, which nobody awaits')
    return [row[0], result]
  },
  aggregateGrouped: (create: Unary, mergeValue: Binary) => (row: Grouped) => {
    const values = row[1][0]!
    let result = create(values[0])
    for (let i = 1; i < values.length; i++) result = mergeValue(result, values[i])
    if (result instanceof Promise)
      throw new TypeError('values were combined to a promise, which nobody awaits')
    return [row[0], result]
  },
  inAllGroups: () => (row: Grouped) => {
    for (const values of row[1]) if (values.length === 0) return false
    return true
  },
  /** A semi join, or an anti join if `isPresent` is false. */
  leftOfGrouped: (isPresent: boolean) => (row: Grouped) => {
    const out: unknown[] = []
    if (row[1][1]!.length > 0 === isPresent) for (const value of row[1][0]!) out.push([row[0], value])
    return out
  },
  /** Joins the groups of a cached cogroup. All other joins are made by their table (tables/joined-rows.ts). */
  joinGrouped: (keepLeft: boolean, keepRight: boolean) => (row: Grouped) => {
    const lefts = row[1][0]!.length === 0 && keepRight ? [null] : row[1][0]!
    const rights = row[1][1]!.length === 0 && keepLeft ? [null] : row[1][1]!
    // The pairs of a heavily skewed key are generated lazily.
    if (lefts.length * rights.length > 10_000) {
      return (function* () {
        for (const left of lefts) for (const right of rights) yield [row[0], [left, right]]
      })()
    }
    const out = new Array<unknown>(lefts.length * rights.length)
    let next = 0
    for (const left of lefts) for (const right of rights) out[next++] = [row[0], [left, right]]
    return out
  },
}

const SHARED: Record<string, BuiltinFactory> = {
  ...SHARED_BUILTINS,
  ...POSITION_BUILTINS,
  ...SAMPLING_BUILTINS,
  ...SKETCH_BUILTINS,
  ...STREAM_BUILTINS,
  ...COPY_BUILTINS,
  ...FILE_READERS,
  ...FILE_WRITERS,
  ...S3_BUILTINS,
  ...KEY_BUILTINS,
  ...RESULT_BUILTINS,
}

/** Other builtins are unknown code to the optimizer. */
const MODELS: Record<string, BuiltinFactory> = {
  ...RECORD_BUILTINS,
  ...SHARED_BUILTINS,
  ...SHARED_MODELS,
  ...POSITION_MODELS,
  ...SAMPLING_MODELS,
  ...STREAM_MODELS,
}

/**
 * The function whose source tells the optimizer what a builtin reads. That is the builtin itself, unless it hands elements to
 * other modules: then a model stands beside it, which never runs, and treats elements alike.
 */
export function builtinModel(name: string): BuiltinFactory | undefined {
  return Object.hasOwn(MODELS, name) ? MODELS[name] : undefined
}

/**
 * Resolves a function reference of a plan.
 * @param deserialize Returns the function of a closure, possibly a new one for each call.
 * @param name Recompiled builtins with the same name share their code.
 */
export function resolveFunction(ref: FunctionRef, deserialize: (ref: ClosureRef) => Fn, name: string): Fn {
  if (ref.kind === 'closure') {
    if (ref.changedVariable !== undefined) throw changedSincePersisted(ref.changedVariable)
    return deserialize(ref)
  }
  // A view would keep the whole encoded plan in memory as long as the function lives.
  const args = (ref.args ?? []).map(arg => (arg instanceof Uint8Array ? new Uint8Array(arg) : arg))
  const parts = [...(ref.fns ?? []).map(part => resolveFunction(part, deserialize, name)), ...args]
  const record = Object.hasOwn(RECORD_BUILTINS, ref.name) ? RECORD_BUILTINS[ref.name] : undefined
  if (record !== undefined) return call(recompiled(record, name), parts)
  const shared = Object.hasOwn(SHARED, ref.name) ? SHARED[ref.name] : undefined
  if (shared !== undefined) return call(shared, parts)
  const reason = `the plan names the builtin function "${ref.name}", which this peer does not have`
  throw new ShoalError('PLAN_INVALID', { reason }, `${reason}: it was made by another version of Shoal`)
}

function recompiled(factory: BuiltinFactory, name: string): BuiltinFactory {
  const text = `'use strict'\nreturn (${String(factory)})`
  return (generateFunction([], text, name) as () => BuiltinFactory)()
}

function call(factory: BuiltinFactory, parts: readonly unknown[]): Fn {
  return (factory as (...parts: readonly unknown[]) => Fn)(...parts)
}

function changedSincePersisted(variable: string): ShoalError {
  return new ShoalError(
    'TASK_NONDETERMINISTIC',
    {},
    `a partition of a persisted RDD is not in the cache, and ${variable} has changed since the others were computed: ` +
      `unpersist() the RDD to compute all with the new value, or checkpoint() it before the change`,
  )
}
