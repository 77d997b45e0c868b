import { AsyncLocalStorage } from 'node:async_hooks'
import { ShoalError } from '../../../base/errors.ts'
import type { Bundle } from '../display/showable.ts'
import { CellOutput, type Publish } from './cell-output.ts'
import { CellProgress } from './cell-progress.ts'

/** One run of a cell. Output belongs to the cell that began it, also when a timer or a job outlives the cell. */
export class Cell {
  static readonly #origin = new AsyncLocalStorage<Cell>()
  static #latest: Cell | undefined

  readonly output: CellOutput
  readonly progress: CellProgress
  readonly #interrupted = new AbortController()
  readonly #pendingDisplays = new Set<Promise<void>>()

  /** @param publish undefined for a silent cell, which a frontend runs for itself */
  constructor(publish: Publish | undefined) {
    this.output = new CellOutput(publish ?? (() => {}))
    this.progress = new CellProgress(this.output)
    if (publish !== undefined) Cell.#latest = this
  }

  /** The cell that has caused the running code, else the latest one. */
  static current(): Cell | undefined {
    return Cell.#origin.getStore() ?? Cell.#latest
  }

  get signal(): AbortSignal {
    return this.#interrupted.signal
  }

  /** Makes this cell the current one for the work, and for all that follows from it. */
  within<T>(work: () => T): T {
    return Cell.#origin.run(this, work)
  }

  interrupt(): void {
    this.#interrupted.abort(new ShoalError('CANCELLED', { what: 'the cell' }, 'the cell was interrupted'))
  }

  /** A bundle that is not a promise is displayed synchronously, to keep its order among printed lines. */
  async display(bundle: Bundle | Promise<Bundle>): Promise<void> {
    if (!(bundle instanceof Promise)) return this.output.display(bundle)
    const pending = bundle.then((data: Bundle) => this.output.display(data))
    this.#pendingDisplays.add(pending)
    await pending.finally(() => this.#pendingDisplays.delete(pending))
  }

  /** Waits for what the code has displayed without awaiting it. */
  async displayed(): Promise<void> {
    await Promise.allSettled(this.#pendingDisplays)
  }

  end(): void {
    this.progress.end()
    this.output.end()
  }
}
