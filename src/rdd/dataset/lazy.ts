import { raceAbort, type AbortOptions } from '../../base/time/deadline.ts'

/**
 * A lazily computed async value. Concurrent callers share one attempt; if it fails, the next retries with its own
 * options. The factory is released after a success.
 */
export class Lazy<T, Options extends AbortOptions = AbortOptions> {
  #make: ((options: Options) => Promise<T>) | undefined
  #attempt: Promise<T> | undefined
  #value: T | undefined

  constructor(make: (options: Options) => Promise<T>) {
    this.#make = make
  }

  /** Undefined until it is made. */
  get value(): T | undefined {
    return this.#value
  }

  get(options: Options): Promise<T> {
    const make = async (): Promise<T> => {
      this.#value ??= await this.#make!(options)
      this.#make = undefined
      return this.#value
    }
    if (this.#value !== undefined) return Promise.resolve(this.#value)
    this.#attempt = this.#attempt?.catch(make) ?? make()
    return options.signal === undefined ? this.#attempt : raceAbort(this.#attempt, options.signal)
  }
}
