import { randomBytes } from 'node:crypto'
import { ShoalError } from '../../base/errors.ts'
import { setBounded } from '../../base/maps.ts'
import { PLAIN_VALUE, taskReadWarnings } from '../../closure/index.ts'
import {
  Accumulator,
  decodeUpdates,
  sum,
  type AccumulatorKind,
  type AccumulatorParam,
  type AccumulatorUpdates,
} from './accumulator.ts'
import { AccumulatorMerge } from './accumulator-merge.ts'
import { CACHED_SOURCES_ID, CachedUpdates, cachedSources, type CachedSource } from './cached-updates.ts'
import { Broadcast, type BroadcastRef, type BroadcastSource } from './broadcast.ts'
import {
  describeUndecodable,
  describeUndeclared,
  EncodingWarnings,
  ENCODING_WARNINGS_ID,
  TaskWarnings,
  UNDECLARED_ID,
  VARIABLES_READ_ID,
  WARNINGS_ID,
} from './task-warnings.ts'
import { decodeValue, encodeShared, type EncodedValue } from './shared-codec.ts'
import { ACCUMULATOR, BROADCAST } from './shared-config.ts'

/** The job runner's access to the requester's shared variables. */
export interface SharedAtRequester {
  /** Undefined for an unknown id. */
  broadcast(id: string): BroadcastSource | 'destroyed' | undefined
  /**
   * Merges a map task's updates once per map partition of a shuffle, whichever job and attempt computed it.
   * @param shuffle `session/fingerprint`
   */
  mapUpdates(shuffle: string, map: number, updates: Uint8Array): void
  /** Takes the updates of a partition that is about to be cached. The first of each partition count. */
  cachedUpdates(source: CachedSource, updates: Uint8Array): void
}

/** Asks the peers to drop their copies of a broadcast. */
export type DropBroadcast = (ref: BroadcastRef, generation: number, destroyed: boolean) => void

/**
 * The broadcasts and accumulators of one context, in the requester (the program that calls actions). The context
 * creates them here, and the job runner reads broadcasts and hands in the updates of tasks. Each partition's updates
 * count once, and warnings from tasks arrive the same way. `engine/worker-variables.ts` is the worker's side.
 */
export class SharedVariables implements SharedAtRequester {
  readonly #prefix = randomBytes(6).toString('hex')
  readonly #globals: object | undefined
  readonly #drop: DropBroadcast
  readonly #broadcasts = new Map<string, Broadcast<unknown>>()
  readonly #accumulators = new Map<string, { merge(share: unknown): void }>()
  /** By unoptimized shuffle; the oldest first. */
  readonly #mapTotals = new Map<string, AccumulatorMerge>()
  /** By version of a shuffle, because one with more fields may have more warnings. */
  readonly #mapWarnings = new Map<string, AccumulatorMerge>()
  readonly #cached = new CachedUpdates()
  /** The fingerprint that each pruned shuffle has without the optimizer. */
  readonly #unoptimized = new Map<string, string>()
  /** Reported by the tasks of running jobs. */
  readonly #encodingWarnings = new EncodingWarnings()
  readonly #warnings = new TaskWarnings()
  readonly #undeclared = new Set<string>()
  readonly #variableWarnings: string[] = []
  readonly #envVars: object
  readonly #mapWatchers = new Set<(updates: Uint8Array) => void>()
  readonly #onWarning: (text: string) => void
  /** An error from a user's `merge`, which the next `settle` throws. */
  #failure: { error: unknown } | undefined
  #seq = 0

  /**
   * @param options.onWarning Receives the formatted warnings of a job's tasks when it ends.
   * @param options.envVars The environment variables that the context sends.
   */
  constructor(options: {
    globals?: object | undefined
    drop: DropBroadcast
    onWarning?: (text: string) => void
    envVars?: object
  }) {
    this.#envVars = options.envVars ?? {}
    this.#globals = options.globals
    this.#drop = options.drop
    this.#onWarning = options.onWarning ?? (() => {})
  }

  /** @param withClasses Calls `encode` with the registered classes and their ids. */
  makeBroadcast<T>(
    value: T,
    withClasses = (encode: (classes: ReadonlyMap<Function, string>) => EncodedValue) => encode(new Map()),
  ): Broadcast<T> {
    const globals = this.#globals
    const { traces, ...encoded } = withClasses(classes =>
      encodeShared(value, {
        operator: 'broadcast()',
        maxBytes: BROADCAST.valueBytesMax,
        classes,
        ...(globals !== undefined && { globals }),
      }),
    )
    const functions = traces.flatMap(trace => trace.functions)
    const broadcast = new Broadcast({
      id: this.#id(),
      value,
      ...encoded,
      functions,
      owner: { drop: this.#drop },
    })
    this.#broadcasts.set(broadcast.id, broadcast)
    return broadcast
  }

  makeSum<V extends number | bigint>(initial: V): Accumulator<V> {
    const kind = typeof initial === 'bigint' ? 'bigint' : 'number'
    const id = this.#id()
    const add = (total: V, term: V): V => sum(id, kind, total, term) as V
    return this.#register(new Accumulator<V>({ id, kind, initial, add, merge: add }))
  }

  makeList<T>(initial: readonly T[]): Accumulator<T[], T> {
    const add = (list: T[], term: T): T[] => {
      list.push(term)
      return list
    }
    const merge = (list: T[], more: T[]): T[] => {
      for (const term of more) list.push(term)
      return list
    }
    return this.#register(
      new Accumulator<T[], T>({ id: this.#id(), kind: 'list', initial: [...initial], add, merge }),
    )
  }

  makeCustom<V, T>({ zero, add, merge }: AccumulatorParam<V, T>): Accumulator<V, T> {
    const globals = this.#globals
    const { bytes, isPlain } = isMaker(zero)
      ? { bytes: zero, isPlain: false }
      : encodeShared(zero, {
          operator: 'accumulator()',
          maxBytes: ACCUMULATOR.updateBytesMax,
          ...(globals !== undefined && { globals }),
        })
    const kind: AccumulatorKind = {
      zero: bytes,
      add: add as (total: unknown, term: unknown) => unknown,
      ...(isPlain && { zeroKind: PLAIN_VALUE }),
    }
    const initial = typeof bytes === 'function' ? bytes() : (decodeValue(bytes) as V)
    return this.#register(new Accumulator<V, T>({ id: this.#id(), kind, initial, add, merge }))
  }

  broadcast(id: string): BroadcastSource | 'destroyed' | undefined {
    const known = this.#broadcasts.get(id)
    return known === undefined ? undefined : (known.source() ?? 'destroyed')
  }

  /** A merger for the updates of a job's result stage. */
  resultUpdates(partitions: readonly number[]): AccumulatorMerge {
    return new AccumulatorMerge(bytes => {
      const updates = decodeUpdates(bytes)
      this.#mergeWarnings(updates)
      this.#mergeTotals(updates)
    }, partitions)
  }

  /** Makes all versions of a shuffle count as one, so that repeating it adds nothing to accumulators. */
  countAs(fingerprint: string, unoptimized: string): void {
    if (fingerprint !== unoptimized)
      setBounded(this.#unoptimized, fingerprint, unoptimized, ACCUMULATOR.shufflesMax)
  }

  mapUpdates(shuffle: string, map: number, updates: Uint8Array): void {
    const at = shuffle.lastIndexOf('/') + 1
    const fingerprint = shuffle.slice(at)
    const unoptimized = shuffle.slice(0, at) + (this.#unoptimized.get(fingerprint) ?? fingerprint)
    try {
      for (const watch of this.#mapWatchers) watch(updates)
      mergeOf(this.#mapWarnings, shuffle, each => this.#mergeWarnings(each)).take(map, updates)
      const totals = mergeOf(this.#mapTotals, unoptimized, each => this.#mergeTotals(each))
      if (totals.isMerged(map)) this.#discardCached(decodeUpdates(updates))
      else totals.take(map, updates)
    } catch (error) {
      // The error belongs to the action, not to the reporting executor.
      this.#failure ??= { error }
    }
  }

  cachedUpdates(source: CachedSource, updates: Uint8Array): void {
    this.#cached.add(source, updates)
  }

  /** Passes on the updates of every map attempt as they arrive, repeated ones included. */
  watchMapUpdates(watch: (updates: Uint8Array) => void): Disposable {
    this.#mapWatchers.add(watch)
    return { [Symbol.dispose]: () => this.#mapWatchers.delete(watch) }
  }

  warn(text: string): void {
    this.#onWarning(text)
  }

  /** Call when a job ends. Merges buffered updates and emits warnings. @throws what a user's `merge` threw */
  settle(): void {
    for (const updates of this.#cached.takeRest()) this.#mergeTotals(decodeUpdates(updates))
    for (const merge of this.#mapWarnings.values()) merge.flush()
    for (const merge of this.#mapTotals.values()) merge.flush()
    if (!this.#encodingWarnings.isEmpty) this.#onWarning(describeUndecodable(this.#encodingWarnings.take()))
    for (const [, text] of this.#warnings.take()) this.#onWarning(text)
    for (const text of this.#variableWarnings.splice(0)) this.#onWarning(text)
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) throw failure.error
  }

  /** Warns once of each class whose instances became plain objects. */
  warnOfUndeclared(names: readonly string[]): void {
    for (const name of names) {
      if (!this.#undeclared.has(name)) this.#onWarning(describeUndeclared(name))
      this.#undeclared.add(name)
    }
  }

  /** Takes note of the environment variables that a task has read. `settle` warns of those that were not sent. */
  noteVariablesRead(reads: unknown): void {
    this.#variableWarnings.push(...taskReadWarnings(reads, this.#envVars))
  }

  /** The tasks of a helper job do not count, but they may fill a cache, so that no later task repeats their reads. */
  helperUpdates(updates: Uint8Array | undefined): void {
    for (const [id, share] of updates === undefined ? [] : decodeUpdates(updates))
      if (id === VARIABLES_READ_ID) this.noteVariablesRead(share)
  }

  #mergeTotals(updates: AccumulatorUpdates): void {
    for (const [id, share] of updates) {
      if (id !== CACHED_SOURCES_ID) this.#accumulators.get(id)?.merge(share)
      else for (const source of cachedSources(share)) this.#mergeCached(source)
    }
  }

  /** A map task that has counted before adds nothing, not even for the cached partitions that it has computed again. */
  #discardCached(updates: AccumulatorUpdates): void {
    const sent = updates.find(([id]) => id === CACHED_SOURCES_ID)?.[1]
    for (const source of cachedSources(sent)) this.#cached.take(source)
  }

  #mergeCached(source: CachedSource): void {
    const updates = this.#cached.take(source)
    if (updates !== undefined) this.#mergeTotals(decodeUpdates(updates))
  }

  #mergeWarnings(updates: AccumulatorUpdates): void {
    for (const [id, share] of updates) {
      if (id === ENCODING_WARNINGS_ID) this.#encodingWarnings.merge(share)
      else if (id === WARNINGS_ID) this.#warnings.merge(share)
      else if (id === VARIABLES_READ_ID) this.noteVariablesRead(share)
      else if (id === UNDECLARED_ID && Array.isArray(share)) this.warnOfUndeclared(share.map(String))
    }
  }

  #register<V, T>(accumulator: Accumulator<V, T>): Accumulator<V, T> {
    this.#accumulators.set(accumulator.id, { merge: share => accumulator.merge(share as V) })
    return accumulator
  }

  #id(): string {
    return `${this.#prefix}/${++this.#seq}`
  }
}

function mergeOf(
  merges: Map<string, AccumulatorMerge>,
  shuffle: string,
  apply: (updates: AccumulatorUpdates) => void,
): AccumulatorMerge {
  if (!merges.has(shuffle))
    setBounded(
      merges,
      shuffle,
      new AccumulatorMerge(bytes => apply(decodeUpdates(bytes))),
      ACCUMULATOR.shufflesMax,
    )
  return merges.get(shuffle)!
}

export function isParam(given: unknown): given is AccumulatorParam<unknown, unknown> {
  if (typeof given !== 'object' || given === null || !('zero' in given)) return false
  return (
    'add' in given && typeof given.add === 'function' && 'merge' in given && typeof given.merge === 'function'
  )
}

function isMaker<V>(zero: V | (() => V)): zero is () => V {
  return typeof zero === 'function'
}

/** The error for an invalid argument of `context.accumulator(…)`. */
export function invalidAccumulator(given: unknown): ShoalError<'CONFIG_INVALID'> {
  const reason = `a number, a bigint, an array, or { zero, add, merge }, not ${given === null ? 'null' : typeof given}`
  return new ShoalError('CONFIG_INVALID', { option: 'accumulator', reason }, `accumulator() takes ${reason}`)
}
