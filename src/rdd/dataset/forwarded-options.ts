import type { AsyncOptions } from '../lineage/operators/external.ts'
import type { Row, Rows } from './dataset.ts'

/**
 * `Options` if their type was taken from a signature, as by `Parameters<RDD<number>['mapAsync']>[1]`, and otherwise `never`.
 * In such a type, `onError` is optional and may return any rows, so it says nothing about the rows of the result.
 */
export type Forwarded<Options> = Options & IfForwarded<NonNullable<Options>>

/** `unknown` if these are options of a call whose `onError` says nothing about its rows. Otherwise `never`. */
type IfForwarded<Options> = [Options] extends [AsyncOptions<never, unknown>]
  ? 'onError' extends keyof Options
    ? IfUnspecific<Options['onError']>
    : never
  : never

/** `unknown` if the handler may be absent, and may return every row or every iterable of rows. Otherwise `never`. */
type IfUnspecific<Handler> = undefined extends Handler
  ? NonNullable<Handler> extends (...values: never[]) => infer Result
    ? (object extends Result ? Row : Rows<Row>) extends Result
      ? unknown
      : never
    : never
  : never
