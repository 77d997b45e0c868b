import type { TypedColumn } from '../../rows/types/data-type.ts'
import type { Lineage, Probe } from '../lineage/lineage.ts'
import type { Operand } from '../lineage/operand.ts'
import type { DatasetEnvironment } from './environment.ts'

/** The internals of an RDD: its lineage and its environment. Actions are functions over it. */
export interface Dataset extends Operand {
  readonly environment: DatasetEnvironment
  /** Where its rows come from, if they have SQL types. A union has several sources, and undefined for one without types. */
  readonly typeSources?: ReadonlySet<TypeSource | undefined> | undefined
}

/** Finds the column types of a query or of files. With `asValues`, a BIGINT that is read as a number is a DOUBLE. */
export type TypeSource = (options: Probe['options'] & { asValues?: boolean }) => Promise<TypedColumn[]>

export function derived({ environment }: Dataset, lineage: Lineage): Dataset {
  return { environment, lineage }
}

/** A key and its value. RDDs of pairs have additional methods, such as `reduceByKey` and `join`. */
export type Pair<K, V> = readonly [K, V]

/** Widens a literal type to its primitive type, so that reducing many `1`s gives a `number`. */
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

/** The result of a function over a partition or a batch: an iterable, an async iterable, or a promise of either. */
export type Rows<U> = Iterable<U> | AsyncIterable<U> | PromiseLike<Iterable<U> | AsyncIterable<U>>

/** An iterator over one partition. It has the iterator helpers, such as `map`, `filter` and `toArray`. */
export type Elements<T> = IteratorObject<T, undefined, unknown>

/**
 * Any value. As a constraint, it makes TypeScript infer the pair `[string, number]` for `[word, 1]`, instead of
 * `(string | number)[]`.
 */
export type Row = Pair<unknown, unknown> | {} | null | undefined
