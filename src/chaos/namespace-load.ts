import { text as textOf } from 'node:stream/consumers'
import { seededRandom, type Random } from '../base/index.ts'
import {
  isReadOnly,
  runNamespaceClient,
  type Attachment,
  type NamespaceClientOptions,
  type NamespaceOperation,
  type WorkloadFiles,
} from './namespace-client.ts'
import { isWrite, namesIn, otherPaths } from './namespace-model.ts'
import type { Operation } from './operation.ts'

export interface NamespaceLoadOptions extends Pick<
  NamespaceClientOptions,
  'recorder' | 'directory' | 'mix' | 'pauseMs' | 'operationTimeoutMs'
> {
  /** Prefix of its clients' names in the history, before their numbers. @default 'c' */
  prefix?: string
  clients: number
  random: Random
  /** Attaches the n-th client, from 0. */
  attach: (client: number) => (signal: AbortSignal) => Promise<Attachment>
  /** @default 12 */
  files?: number
}

/** Files that `audit` reads at the same time. */
const AUDITORS = 8
const FILES = 12

/** Clients that change and read one directory, until they are stopped. */
export class NamespaceLoad {
  readonly #options: NamespaceLoadOptions
  readonly #over = new AbortController()
  readonly #clients: Promise<number[]>

  constructor(options: NamespaceLoadOptions) {
    const { prefix = 'c', clients, random, attach, files = FILES, ...shared } = options
    this.#options = options
    this.#clients = Promise.all(
      Array.from({ length: clients }, (_, i) =>
        runNamespaceClient({
          ...shared,
          process: `${prefix}${i}`,
          random: seededRandom(Math.floor(random.next() * 2 ** 31)),
          attach: attach(i),
          files,
          signal: this.#over.signal,
        }),
      ),
    )
    this.#clients.catch(() => {})
  }

  /** Changes that were acknowledged so far. */
  acknowledged(): number {
    return this.#mine().filter(({ op, output }) => !isReadOnly(op) && isDone(output)).length
  }

  /** Stops all clients after their last operation. @returns the number of operations */
  async stop(): Promise<number> {
    this.#over.abort()
    return (await this.#clients).reduce((sum, done) => sum + done, 0)
  }

  /**
   * Lists the directory and reads every file in it, as part of the history. Call after the mesh has recovered.
   * @throws any error of these operations, as none may fail now
   */
  async audit(fs: WorkloadFiles): Promise<void> {
    const { directory } = this.#options
    const known = new Set(this.#mine().map(({ key }) => key))
    const names = await this.#record('auditor', 'list', directory, async () =>
      (await fs.ls(directory)).map(entry => entry.name),
    )
    const left = names.map(name => `${directory}/${name}`).filter(path => known.has(path))
    await Promise.all(
      Array.from({ length: AUDITORS }, async (_, i) => {
        for (let path = left.pop(); path !== undefined; path = left.pop()) {
          const wanted = path
          await this.#record(`auditor${i}`, 'read', wanted, () => textOf(fs.get(wanted)))
        }
      }),
    )
  }

  #mine(): Operation[] {
    const { recorder, directory } = this.#options
    return recorder.operations().filter(({ key }) => key === directory || key.startsWith(`${directory}/`))
  }

  async #record<T extends Operation['input']>(
    process: string,
    op: NamespaceOperation,
    path: string,
    ask: () => Promise<T>,
  ): Promise<T> {
    const operation = this.#options.recorder.begin(process, op, path)
    const ok = await ask()
    operation.end({ ok })
    return ok
  }
}

/**
 * Files whose creation was acknowledged, that nobody asked to delete, rename or concatenate, and that the last list of their directory
 * lacks. The checker finds them too, among others; these are plainly lost.
 */
export function lostFiles(history: readonly Operation[]): string[] {
  const lists = history.filter(({ op, output }) => op === 'list' && isDone(output))
  const lastLists = new Map(lists.toSorted((a, b) => a.call - b.call).map(list => [list.key, list]))
  const touched = new Set<unknown>()
  for (const operation of history) {
    const { op, key } = operation
    if (op === 'delete' || op === 'rename' || op === 'replace') touched.add(key)
    for (const path of otherPaths(operation)) touched.add(path)
  }
  const lost = new Set<string>()
  for (const { op, key, output, return: returned } of history) {
    if ((op !== 'create' && op !== 'overwrite') || !isDone(output) || touched.has(key)) continue
    const slash = key.lastIndexOf('/')
    const list = lastLists.get(key.slice(0, slash))
    if (list === undefined || list.call < (returned ?? Infinity)) continue
    if (!namesIn(list.output).includes(key.slice(slash + 1))) lost.add(key)
  }
  return [...lost]
}

/** Reads whose result is not made of what clients wrote: whole writes, or after a truncate their beginnings. */
export function wrongReads(history: readonly Operation[]): Operation[] {
  const isCut = history.some(({ op }) => op === 'truncate')
  const pieces = new Set<string>()
  for (const { op, input } of history) {
    if (!isWrite(op) || typeof input !== 'string') continue
    for (let end = isCut ? 0 : input.length; end <= input.length; end++) pieces.add(input.slice(0, end))
  }
  return history.filter(
    ({ op, output }) => op === 'read' && output !== null && 'ok' in output && !isMadeOf(output.ok, pieces),
  )
}

function isMadeOf(text: unknown, pieces: ReadonlySet<string>): boolean {
  if (typeof text !== 'string') return false
  if (text === '') return pieces.has('')
  const ends = [0]
  for (let end = 1; end <= text.length; end++)
    if (ends.some(start => pieces.has(text.slice(start, end)))) ends.push(end)
  return ends.at(-1) === text.length
}

function isDone(output: Operation['output']): boolean {
  return output !== null && 'ok' in output
}
