/** Long polls that wait for a condition on some state. The owner of the state calls `wake` after each change. */
export class Waiters {
  readonly #checks = new Set<() => void>()

  /** Resolves when the condition holds, after `waitMs`, or when the signal aborts. It never rejects. */
  async until(isMet: () => boolean, waitMs: number, signal: AbortSignal): Promise<void> {
    if (isMet() || signal.aborted) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const end = (): void => resolve()
    const check = (): void => (isMet() ? end() : undefined)
    using _timer = setTimeout(end, waitMs)
    signal.addEventListener('abort', end)
    this.#checks.add(check)
    await promise
    this.#checks.delete(check)
    signal.removeEventListener('abort', end)
  }

  wake(): void {
    for (const check of this.#checks) check()
  }
}
