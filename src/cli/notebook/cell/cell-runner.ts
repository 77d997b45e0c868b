import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { raceAbort } from '../../../base/time/deadline.ts'
import { ShoalError } from '../../../base/errors.ts'
import { Evaluator, INTERRUPTED, type Prepared } from '../../repl/evaluator.ts'
import { quoted } from '../../terminal/shell-quote.ts'
import type { SendToGuard } from '../children/blocking-child.ts'
import { bundleOf } from '../display/bundle.ts'
import type { Bundle } from '../display/showable.ts'
import { PROGRAM } from '../../own-program.ts'
import { adoptChildren } from './cell-children.ts'
import { captureOutput, installCellGlobals } from './cell-globals.ts'
import { sourceOf } from './cell-source.ts'
import type { Cell } from './cell.ts'
import { dotCommand } from './dot-commands.ts'
import { NotebookMesh } from './notebook-mesh.ts'

/** Runs one cell at a time in the global scope of this process, and interrupts it. */
export class CellRunner {
  readonly mesh = new NotebookMesh()
  #running: { cell: Cell; evaluator: Evaluator } | undefined

  start(toGuard: SendToGuard): void {
    installCellGlobals()
    captureOutput()
    adoptChildren(toGuard)
    this.mesh.start()
  }

  /** @returns the cell's value as it is shown; undefined when it has none. @throws what the cell throws */
  async run(cell: Cell, text: string, file: string): Promise<Bundle | undefined> {
    const evaluator = new Evaluator()
    this.#running = { cell, evaluator }
    try {
      const value = await this.#valueOf(cell, evaluator, text, file)
      cell.signal.throwIfAborted()
      return await raceAbort(
        cell.within(() => shown(cell, value)),
        cell.signal,
      )
    } catch (error) {
      this.mesh.onFailure(error)
      throw error
    } finally {
      this.#running = undefined
    }
  }

  /**
   * Cancels jobs and waits briefly, so that the traceback points at the awaiting line. A second interrupt does not
   * wait.
   */
  interrupt(): void {
    const hadJobs = this.mesh.cancelJobs()
    if (this.#running === undefined) return
    const { cell, evaluator } = this.#running
    evaluator.interrupt({ atOnce: !hadJobs || cell.signal.aborted })
    cell.interrupt()
  }

  async #valueOf(cell: Cell, evaluator: Evaluator, text: string, file: string): Promise<unknown> {
    const source = sourceOf(text, file)
    const { signal } = cell
    switch (source.type) {
      case 'shell':
        for (const command of source.commands) await runShell(command, cell)
        return undefined
      case 'dot':
        return await raceAbort(
          dotCommand(source.name).run(() => this.mesh.attach(), source.argument, signal),
          signal,
        )
      case 'code':
        // Without a mesh the code still runs, and fails where it reads `mesh`.
        if (/\bmesh\b/.test(text)) await raceAbort(Promise.allSettled([this.mesh.attach()]), signal)
        return await evaluate(cell, evaluator, source.prepared)
    }
  }
}

/**
 * Runs the code in its own event loop turn. Termination by the guard thread discards the whole stack and all pending
 * microtasks, so none of them may belong to the kernel.
 */
async function evaluate(cell: Cell, evaluator: Evaluator, prepared: Prepared): Promise<unknown> {
  const outcome = Promise.withResolvers<unknown>()
  const giveUp = (): void => outcome.resolve(INTERRUPTED)
  cell.signal.addEventListener('abort', giveUp)
  setImmediate(() => {
    if (cell.signal.aborted) return giveUp()
    cell.within(() => evaluator.run(prepared)).then(outcome.resolve, outcome.reject)
    // The code has reached its first await. From here on the evaluator decides how long an interrupt waits.
    cell.signal.removeEventListener('abort', giveUp)
  })
  const value = await outcome.promise
  if (value !== INTERRUPTED) return prepared.hasValue ? value : undefined
  cell.interrupt()
  throw cell.signal.reason
}

async function shown(cell: Cell, value: unknown): Promise<Bundle | undefined> {
  await cell.displayed()
  return value === undefined ? undefined : await bundleOf(value, cell.signal)
}

const IS_WINDOWS = process.platform === 'win32'

/** Runs one line of the shell. Like any child of a cell, it writes to the cell and ends with it. @throws COMMAND_FAILED, or the interrupt */
async function runShell(command: string, cell: Cell): Promise<void> {
  cell.signal.throwIfAborted()
  const child = cell.within(() =>
    spawn(withOwnShoal(command), { shell: true, stdio: ['ignore', 'inherit', 'inherit'] }),
  )
  await once(child, 'close')
  cell.signal.throwIfAborted()
  if (child.exitCode === 0) return
  const reason = `ended with ${child.signalCode ?? `exit code ${child.exitCode}`}`
  throw new ShoalError('COMMAND_FAILED', { command, reason }, `\`${command}\` ${reason}`)
}

/** Makes `shoal` mean this installation, which need not be on the PATH. */
function withOwnShoal(command: string): string {
  if (IS_WINDOWS) return command.replace(/^shoal(?=\s|$)/, () => `"${process.execPath}" "${PROGRAM}"`)
  return `shoal() { ${quoted(process.execPath)} ${quoted(PROGRAM)} "$@"; }; ${command}`
}
