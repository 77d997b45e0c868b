import type { ActionContext } from '../planner/steps/step-runner.ts'
import type { FileValue } from '../duckdb/values/file-values.ts'
import type { TableSource } from './table-source.ts'

/** The tables of a query that reads some values of files as text. Each is made once, however often the query is bound. */
export class TextSources {
  readonly #texts: readonly FileValue[]
  readonly #made = new WeakMap<TableSource, TableSource>()

  constructor(texts: readonly FileValue[]) {
    this.#texts = texts
  }

  async of(source: TableSource, action: ActionContext): Promise<TableSource> {
    const made = this.#made.get(source) ?? (await source.withText?.(this.#texts, action)) ?? source
    this.#made.set(source, made)
    return made
  }
}
