import type { AbortOptions } from '../../base/time/deadline.ts'
import type { ColumnTypes } from '../io/formats/schema/column-types.ts'
import type { Lineage } from '../lineage/lineage.ts'
import type { Operand } from '../lineage/operand.ts'
import type { DatasetEnvironment } from './environment.ts'

/** The internals of an RDD: its lineage and its environment. Actions are functions over it. */
export interface Dataset extends Operand {
  readonly environment: DatasetEnvironment
  /** Where its rows come from, if they have SQL types. A union has several sources, and undefined for one without types. */
  readonly typeSources?: ReadonlySet<TypeSource | undefined> | undefined
}

/** Finds the column types of a query or of files. */
export type TypeSource = (options: AbortOptions) => Promise<ColumnTypes>

export function derived({ environment }: Dataset, lineage: Lineage): Dataset {
  return { environment, lineage }
}

export type Pair<K, V> = readonly [K, V]

/** The type of which a literal is a value: folding many `1`s (`as const`) gives a number, not a 1. */
export type Widen<T> = T extends number
  ? number
  : T extends string
    ? string
    : T extends boolean
      ? boolean
      : T extends bigint
        ? bigint
        : T

/**
 * The result of a function that combines values. No value has the second type: it makes TypeScript infer a tuple for
 * `[a + b, n + 1]`, which it does not while it is still inferring `T`.
 */
export type Combined<T> = T | readonly [never]

/** The result of a predicate. A promise is a type error, since it is always truthy. */
export type Truth<B> = B extends PromiseLike<unknown> ? 'a promise: let mapAsync() wait before' : B

/** For overloads that detect key functions which return a promise. It excludes `any` and unresolved type parameters. */
export type PromisedKey<P> = 0 extends 1 & P ? never : P

/** `never` if the keys are promises. `R` if the key function only throws. */
export type NotAwaited<P, R> = [P] extends [never] ? R : never

/** The result of a function over a partition. */
export type Rows<U> = Iterable<U> | AsyncIterable<U> | PromiseLike<Iterable<U> | AsyncIterable<U>>

/** What the functions of mapPartitions get: an iterator, with its helpers (`map`, `filter`, `take`, …). */
export type Elements<T> = IteratorObject<T, undefined, unknown>

/**
 * Constraint of an operator's result type that keeps `[word, 1]` a pair: with a tuple in sight TypeScript infers
 * `[string, number]` where it would infer `(string | number)[]`. Allows every type.
 */
export type Row = Pair<unknown, unknown> | {} | null | undefined
