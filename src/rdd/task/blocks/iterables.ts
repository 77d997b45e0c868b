import { isPromise } from '../../../rows/values/awaited.ts'

/** Returns an iterator over a flatMap result that is not an array. */
export function iteratorOf(value: unknown): Iterator<unknown> {
  if (isIterable(value)) return value[Symbol.iterator]()
  const what = value === null ? 'null' : isPromise(value) ? 'a promise' : typeof value
  throw new TypeError(
    `the function of flatMap returned ${what}; it must return an array or another iterable${isPromise(value) ? ': flatMapAsync() waits for one' : ''}`,
  )
}

export function isIterable(value: unknown): value is Iterable<unknown> {
  if (typeof value === 'string') return true
  return typeof value === 'object' && value !== null && Symbol.iterator in value
}

export function isAsyncIterable(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === 'object' && value !== null && Symbol.asyncIterator in value
}
