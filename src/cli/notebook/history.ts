import { z } from 'zod'
import { NOTEBOOK } from './config.ts'

const query = z.object({
  hist_access_type: z.enum(['range', 'tail', 'search']),
  output: z.boolean().nullish(),
  start: z.int().nullish(),
  stop: z.int().nullish(),
  n: z.int().nullish(),
  pattern: z.string().nullish(),
  unique: z.boolean().nullish(),
})

/** A kernel knows no earlier sessions. */
const SESSION = 1

/** Executed cells by execution count. */
export class History {
  readonly #cells = new Map<number, string>()
  #count = 0

  /** The number of the latest cell. */
  get count(): number {
    return this.#count
  }

  add(code: string): void {
    this.#cells.set(++this.#count, code)
    this.#cells.delete(this.#count - NOTEBOOK.pastCellsMax)
  }

  codeOf(count: number): string | undefined {
    return this.#cells.get(count)
  }

  /** Answers a `history_request`. */
  find(request: unknown): unknown[] {
    const { hist_access_type: access, output, start, stop, n, pattern, unique } = query.parse(request)
    let found = [...this.#cells]
    if (access === 'range')
      found = found.filter(([count]) => count >= (start ?? 0) && count < (stop ?? Infinity))
    if (access === 'search') found = found.filter(([, code]) => matches(code, pattern ?? '*'))
    if (unique === true) {
      const latest = new Map(found.map(([count, code]) => [code, count]))
      found = found.filter(([count, code]) => latest.get(code) === count)
    }
    if (access !== 'range') found = found.slice(Math.max(0, found.length - (n ?? Infinity)))
    return found.map(([count, code]) => [SESSION, count, output === true ? [code, null] : code])
  }
}

/** In a pattern `*` stands for any text, and `?` for any character. */
function matches(code: string, pattern: string): boolean {
  const source = pattern
    .replaceAll(/[.+^${}()[\]|\\]/g, '\\$&')
    .replaceAll(/\*+/g, '.*')
    .replaceAll('?', '.')
  return new RegExp(`^${source}$`, 's').test(code)
}
