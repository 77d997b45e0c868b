import { counted } from '../../base/units.ts'

/** The accumulator id under which a task reports lines that it could not decode. */
export const ENCODING_WARNINGS_ID = 'notices'

/** The id under which a task names the classes whose instances it has encoded as plain objects. */
export const UNDECLARED_ID = 'undeclared'

/** The id under which a task sends its warnings, as pairs [topic, text]. */
export const WARNINGS_ID = 'warnings'

/** The id under which a task names the environment variables that it has read. A failed task uses this key of its error's details. */
export const VARIABLES_READ_ID = 'variablesRead'

/** How many lines of each file were not in the encoding that they were read in. */
export type UndecodableLines = Record<string, number>

/** The number of files that the warning names. The rest are counted. */
const FILES_NAMED = 3

/** Counts undecodable lines per file during a job, for one warning at its end. */
export class EncodingWarnings {
  readonly #lines = new Map<string, number>()

  get isEmpty(): boolean {
    return this.#lines.size === 0
  }

  add(path: string, lines: number): void {
    this.#lines.set(path, (this.#lines.get(path) ?? 0) + lines)
  }

  /** Adds the unvalidated counts that a task sent. */
  merge(share: unknown): void {
    if (typeof share !== 'object' || share === null) return
    for (const [path, lines] of Object.entries(share)) if (typeof lines === 'number') this.add(path, lines)
  }

  /** Returns the counts and resets them. */
  take(): UndecodableLines {
    const counts = Object.fromEntries(this.#lines)
    this.#lines.clear()
    return counts
  }
}

/** More warnings of one task or job are dropped. */
const WARNINGS_MAX = 20

/** Warnings of tasks. Many tasks find the same fault, so only the first text on a topic counts. */
export class TaskWarnings {
  readonly #texts = new Map<string, string>()

  add(topic: string, text: string): void {
    if (!this.#texts.has(topic) && this.#texts.size < WARNINGS_MAX) this.#texts.set(topic, text)
  }

  /** Adds what a task has sent. */
  merge(share: unknown): void {
    for (const pair of Array.isArray(share) ? share : [])
      if (Array.isArray(pair)) this.add(String(pair[0]), String(pair[1]))
  }

  /** Returns the pairs [topic, text], and forgets them. */
  take(): [string, string][] {
    const pairs = [...this.#texts]
    this.#texts.clear()
    return pairs
  }
}

export function describeUndecodable(counts: UndecodableLines): string {
  const files = Object.entries(counts).sort(([, a], [, b]) => b - a)
  const named = files.slice(0, FILES_NAMED).map(([path, lines]) => `${path} (${counted(lines, 'line')})`)
  const others = files.length - named.length
  const where = others === 0 ? named.join(', ') : `${named.join(', ')} and ${counted(others, 'other file')}`
  return (
    `not all text is UTF-8, and "\ufffd" stands where it is not: ${where}. Name the encoding, such as { encoding: 'windows-1252' }, ` +
    `or have such lines refused with { strict: true }`
  )
}

export function describeUndeclared(name: string): string {
  return (
    `instances of ${name || 'a class'} lose their class, with its methods and getters, where rows are stored or sent: ` +
    `declare it with mesh.registerClass(), or map them to plain objects`
  )
}
