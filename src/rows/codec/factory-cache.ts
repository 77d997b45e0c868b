/** The limit for a thread's cache. */
const CACHE_BYTES_MAX = 32 * 1024 * 1024
/** An estimate of what V8 retains for a factory: its text, bytecode, type feedback and optimized code. */
const BYTES_PER_FACTORY = 4_096
const BYTES_PER_CHARACTER = 16

/**
 * Retains compiled *factories*: functions that take captured values, and return a new function over them. Two results of
 * one factory share no variable, but they share V8's type feedback and optimized code.
 */
export class FactoryCache {
  /** Least recently used first. */
  readonly #factories = new Map<string, unknown>()
  readonly #bytesMax: number
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** @param key Contains the factory's whole text. One that is too large for the cache is compiled each time. */
  get(key: string, compile: () => unknown): unknown {
    if (bytesOf(key) > this.#bytesMax) return compile()
    const factory = this.#factories.get(key) ?? compile()
    if (!this.#factories.delete(key)) this.#bytes += bytesOf(key)
    this.#factories.set(key, factory)
    for (const oldest of this.#factories.keys()) {
      if (this.#bytes <= this.#bytesMax) break
      this.#factories.delete(oldest)
      this.#bytes -= bytesOf(oldest)
    }
    return factory
  }
}

function bytesOf(key: string): number {
  return BYTES_PER_FACTORY + BYTES_PER_CHARACTER * key.length
}

/** The factories of generated loops and of the user's functions in this thread. */
export const factories = new FactoryCache(CACHE_BYTES_MAX)
