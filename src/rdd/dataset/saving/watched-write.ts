import { actionSite } from '../../call-site.ts'
import type { RefusedCall } from '../../known-options.ts'
import { StatementTrace } from '../../plan/traces/statement-trace.ts'
import { runWrite, writeOrigin, type WriteOrigin } from '../../plan/write-origin.ts'
import type { DatasetEnvironment } from '../environment.ts'
import type { TableSaveOptions } from './table-sink.ts'

/** Where a write puts rows. */
export interface WriteTarget {
  /** The name of a `script` is its text, which stands for a target that is not known. */
  kind: 'table' | 'directory' | 'script' | 'database'
  name: string
  /** The command of a statement that cannot add rows. Only the same command counts as its retry. */
  command?: string
  /** The statement is a DELETE or an UPDATE, and has failed because its table does not exist. */
  isMissing?: boolean
}

type WriteOptions = Pick<TableSaveOptions, 'txnAppId' | 'mode'>

/** Each is called for every write that begins in this process. A stream thus learns of errors that its body catches. */
export const writeWatchers = new Set<(write: WatchedWrite) => void>()

/** One call of a save or of `execute`. Create it before the first `await`, and dispose of it when the call ends. */
export class WatchedWrite implements Disposable {
  readonly environment: DatasetEnvironment
  readonly options: WriteOptions
  /** What is left to do, in order. A statement that writes no rows has no target. */
  pending: (WriteTarget | undefined)[]
  readonly written: WriteTarget[] = []
  error: unknown
  /** Called when the call has ended, before its caller resumes. */
  readonly onEnd: (() => void)[] = []
  readonly #origin: WriteOrigin = {
    callSite: writeOrigin.getStore()?.callSite ?? actionSite(),
    // The save of a COPY belongs to that statement.
    statement: writeOrigin.getStore()?.statement ?? new StatementTrace(),
    listChange: (statement, table) => this.environment.runner.listChange(statement, table),
  }

  constructor(environment: DatasetEnvironment, target: WriteTarget, options: WriteOptions | undefined) {
    this.environment = environment
    this.options = options ?? {}
    this.pending = [target]
    for (const watcher of writeWatchers) watcher(this)
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await runWrite(this.#origin, this.environment.runner, work)
    } catch (error) {
      this.error = error
      throw error
    }
  }

  /** Records that the first of `pending` has succeeded. */
  advance(): void {
    this.#origin.lastQuery = undefined
    const target = this.pending.shift()
    if (target !== undefined) this.written.push(target)
  }

  [Symbol.dispose](): void {
    for (const listener of this.onEnd) listener()
  }
}

/** Tells the watchers of a call that its options have kept from starting, if it is a write. */
export function reportRefusedWrite(
  environment: DatasetEnvironment,
  { method, given, error }: RefusedCall,
): void {
  const kind = kindOf(method)
  if (kind === undefined) return
  // The first argument of a save to a database is its URL, which may have a password.
  const name = kind === 'database' ? method : String(given[0])
  using write = new WatchedWrite(environment, { kind, name }, {})
  write.error = error
}

function kindOf(method: string): WriteTarget['kind'] | undefined {
  if (method === 'execute') return 'script'
  if (method === 'saveToPostgres') return 'database'
  if (method === 'saveAsTable') return 'table'
  return method.startsWith('saveAs') ? 'directory' : undefined
}

/** Wraps a class's `saveAs…` methods, so that watchers also see a call fail for its arguments. */
export function watchSaves<Methods extends object>(
  methods: Methods,
  environmentOf: (self: Methods) => DatasetEnvironment,
): void {
  for (const [key, property] of Object.entries(Object.getOwnPropertyDescriptors(methods))) {
    const method: unknown = property.value
    const kind = kindOf(key)
    if ((kind !== 'table' && kind !== 'directory') || typeof method !== 'function') continue
    const value = async function (this: Methods, name: string, options?: WriteOptions): Promise<unknown> {
      using write = new WatchedWrite(environmentOf(this), { kind, name }, options)
      const result = await write.run<unknown>(() => method.call(this, name, options))
      write.advance()
      return result
    }
    Object.defineProperty(methods, key, { ...property, value })
  }
}
