/** Caching begins after this many reads, and lasts for as many, or until other code can run and change a variable. */
const READS_PER_PERIOD = 1_000

/**
 * Reads environment variables for a task. Each read of `process.env` searches the environment, and observing it costs as
 * much again. Packages that test `NODE_ENV` for every row would be slower, so such frequent reads are cached.
 */
export class RecentValues {
  readonly #values = new Map<string, unknown>()
  #env: object | undefined
  #reads = 0

  get(env: object, name: string): unknown {
    if (env !== this.#env) this.forget()
    this.#env = env
    if (++this.#reads < READS_PER_PERIOD) return Reflect.get(env, name)
    if (this.#reads === READS_PER_PERIOD) queueMicrotask(() => this.forget())
    if (this.#reads % READS_PER_PERIOD === 0) this.#values.clear()
    if (!this.#values.has(name)) this.#values.set(name, Reflect.get(env, name))
    return this.#values.get(name)
  }

  /** Call when a variable changes, or may have. */
  forget(): void {
    this.#reads = 0
  }
}
