import type { ComputedSource, ActionContext, TableSource } from './query-engine.ts'
import type { Lazy } from '../../rdd/dataset/lazy.ts'
import { NO_ORIGINS, valuesFrom, type ColumnOrigins, type FileValue } from '../duckdb/values/file-values.ts'

/**
 * A deterministic result can be recomputed only while its input files exist. Small results are cheap to store, so they
 * are stored in the background, after a delay that exempts short programs and short-lived names.
 */
const BACKGROUND = { bytesMax: 64 * 2 ** 20, delayMs: 3_000 } as const

export interface HeldSource<Source extends ComputedSource = ComputedSource> {
  source: Pick<Lazy<Source, ActionContext['options']>, 'get'>
  release(): void
}

/** A named query or dataset. Queries that already refer to it can still read it after the name is released. */
export class NamedResult implements TableSource {
  readonly #held: HeldSource
  #isRegistered: boolean
  #storing: NodeJS.Timeout | undefined

  /** @param isRegistered False if the name is scoped to a single query. */
  constructor(held: HeldSource, isRegistered: boolean) {
    this.#held = held
    this.#isRegistered = isRegistered
  }

  async columns(action: ActionContext): ReturnType<TableSource['columns']> {
    return await (await this.#held.source.get(action.options)).columns(action)
  }

  async relation(action: ActionContext): ReturnType<TableSource['relation']> {
    const source = await this.#held.source.get(action.options)
    const result = await source.relation(action)
    const isSmall = result.relation.kind === 'exchange' && result.relation.bytes <= BACKGROUND.bytesMax
    if (action.runsJobs && this.#isRegistered && isSmall) this.#storeSoon(source)
    return result
  }

  async origins(action: ActionContext): Promise<ColumnOrigins> {
    const source = await this.#held.source.get(action.options)
    return (await source.origins?.(action)) ?? NO_ORIGINS
  }

  async withText(texts: readonly FileValue[], action: ActionContext): Promise<TableSource> {
    const source = await this.#held.source.get(action.options)
    const own = valuesFrom(await this.origins(action), texts)
    return own.length > 0 && source.withText ? await source.withText(own, action) : this
  }

  release(): void {
    this.#isRegistered = false
    clearTimeout(this.#storing)
    this.#held.release()
  }

  #storeSoon(source: ComputedSource): void {
    const store = (): void => {
      const labels = { tags: [], speculation: true }
      // The next read tries again.
      source.store({ runsJobs: true, options: { labels } }).catch(() => (this.#storing = undefined))
    }
    this.#storing ??= setTimeout(store, BACKGROUND.delayMs).unref()
  }
}
