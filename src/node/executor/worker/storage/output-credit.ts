/**
 * Flow control for the file that a worker's task saves. The peer acknowledges each chunk, and the worker waits only
 * when its window is full, so that both work concurrently. A task succeeds only after all chunks are acknowledged.
 */
export class OutputCredit {
  readonly #bytesMax: number
  /** Tags messages, so that late acknowledgements for an earlier task are ignored. */
  #task = 0
  #aheadBytes = 0
  /** A chunk that only ends a draft has no bytes. */
  #aheadChunks = 0
  #failure: Error | undefined
  #wake: (() => void) | undefined

  /** @param bytesMax One chunk may go beyond it. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get task(): number {
    return this.#task
  }

  /** Resets the window for the next task. */
  begin(): void {
    this.#task++
    this.#aheadBytes = 0
    this.#aheadChunks = 0
    this.#failure = undefined
  }

  /** Waits for space in the window and claims it. Throws if the peer rejected an earlier chunk. */
  async take(bytes: number): Promise<void> {
    await this.#until(() => this.#aheadBytes < this.#bytesMax)
    this.#aheadBytes += bytes
    this.#aheadChunks++
  }

  /** Handles the peer's acknowledgement or rejection of a chunk. */
  taken(task: number, bytes: number, failure?: Error): void {
    if (task !== this.#task) return
    this.#aheadBytes -= bytes
    this.#aheadChunks--
    this.#failure ??= failure
    this.#wake?.()
  }

  async drained(): Promise<void> {
    await this.#until(() => this.#aheadChunks === 0)
  }

  async #until(isSo: () => boolean): Promise<void> {
    while (this.#failure === undefined && !isSo()) {
      await new Promise<void>(resolve => {
        this.#wake = resolve
      })
    }
    if (this.#failure !== undefined) throw this.#failure
  }
}
