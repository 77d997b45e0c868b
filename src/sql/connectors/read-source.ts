import { isDeepStrictEqual } from 'node:util'
import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import { Lazy } from '../../rdd/dataset/lazy.ts'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import type { ActionContext } from '../planner/steps/step-runner.ts'
import type { TableSource } from '../sources/table-source.ts'
import { RunningCopy } from './running-copy.ts'
import { Extract } from './extract.ts'
import { postgresFailed } from './connection/failures.ts'
import type { PostgresCopyOptions } from './options.ts'
import type { ReadColumn } from './read-columns.ts'
import type { Selection } from './selection.ts'
import { SourceSnapshot } from './source-snapshot.ts'

type Options = ActionContext['options']

export interface ReadContext {
  environment: DatasetEnvironment
  /** Removes a file of the session once the owner has been garbage-collected. */
  discardWith(owner: object, path: string): void
}

/** Implements `read.postgres`. Only an action that runs jobs copies the rows, and all later ones read that copy. */
export class ReadSource implements TableSource {
  readonly #context: ReadContext
  readonly #selection: Selection
  readonly #columns = new Lazy((options: Options) => this.#describe(options))
  readonly #empty = new Lazy((options: Options) => this.#extract(options, undefined))
  readonly #rows: Lazy<TableSource, Options>

  constructor(context: ReadContext, selection: Selection, copying: PostgresCopyOptions) {
    this.#context = context
    this.#selection = selection
    this.#rows = new Lazy((options: Options) => this.#extract(options, copying))
  }

  async columns({ options }: ActionContext): Promise<TypedColumn[]> {
    return (await this.#columns.get(options)).map(({ name, type }) => ({ name, type }))
  }

  async relation(action: ActionContext): ReturnType<TableSource['relation']> {
    const table = action.runsJobs || this.#rows.value !== undefined ? this.#rows : this.#empty
    return await (await table.get(action.options)).relation(action)
  }

  async #describe(options: Options): Promise<readonly ReadColumn[]> {
    using copy = new RunningCopy('read.postgres', this.#context.environment.runner, options)
    await using snapshot = await SourceSnapshot.open(this.#selection, copy.signal)
    return snapshot.columns
  }

  /** @param copying Undefined for a table without rows, which serves to explain a plan. */
  async #extract(options: Options, copying: PostgresCopyOptions | undefined): Promise<TableSource> {
    const { files, runner } = this.#context.environment
    const { target } = this.#selection
    const columns = await this.#columns.get(options)
    using copy = new RunningCopy('read.postgres', runner, { ...copying, ...options })
    const { signal } = copy
    using stack = new DisposableStack()
    const extract = stack.use(new Extract(files, target, columns))
    const read = async (snapshot: SourceSnapshot): Promise<void> => {
      // New columns do no harm, since only the known ones are selected.
      const now = new Map(snapshot.columns.map(column => [column.name, column.source]))
      const changed = columns.find(({ name, source }) => !isDeepStrictEqual(now.get(name), source))
      if (changed !== undefined)
        throw postgresFailed(
          target,
          `column ${JSON.stringify(changed.name)} has changed since the DataFrame looked it up: call read.postgres() again`,
        )
      extract.clear()
      await extract.copy(snapshot, copy)
    }
    if (copying !== undefined) await SourceSnapshot.consistently(this.#selection, signal, read)
    const table = await extract.table(signal)
    stack.move()
    for (const { blocks, path } of extract.files) this.#context.discardWith(blocks, path)
    return table
  }
}
