import vm from 'node:vm'
import { registerCell, registerColumnMap } from '../../rdd/index.ts'
import { Interrupted } from '../terminal/interrupt.ts'
import { asSyntaxError } from '../job/job-file.ts'
import { recordAssignments } from './assignments.ts'
import { shadows } from './shadows.ts'
import { provideRuntime } from './snippet-runtime.ts'
import { snippetOf, type Snippet } from './snippet.ts'

/** The result of a line that was interrupted. */
export const INTERRUPTED = Symbol('interrupted')

/** How long jobs may take to end by themselves after Ctrl-C. */
const GRACE_MS = 1_500

export interface Prepared extends Omit<Snippet, 'code' | 'prefixLength'> {
  script: vm.Script
  file: string
  /** True when the code has a loop, which might never end. */
  hasLoop: boolean
}

/** @throws IncompleteSnippet, SYNTAX_ERROR */
export function prepare(source: string, file: string): Prepared {
  const { code, prefixLength, ...facts } = snippetOf(source, file, shadows)
  const script = new vm.Script(code, {
    filename: file,
    columnOffset: -prefixLength,
    // Modules are looked up from the folder that the user is in.
    importModuleDynamically: vm.constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
  })
  return { script, file, ...facts, hasLoop: /\b(?:while|for|do)\b/.test(code) }
}

/** Runs what is typed in this thread's global scope. Ctrl-C ends a loop, and ends a line at its next `await`. */
export class Evaluator {
  readonly #terminal: NodeJS.ReadStream | undefined
  #interrupt: ((graceMs: number) => void) | undefined

  /** @param terminal what the user types into; a notebook has none */
  constructor(terminal?: NodeJS.ReadStream) {
    this.#terminal = terminal
  }

  get isBusy(): boolean {
    return this.#interrupt !== undefined
  }

  /** @returns the awaited value, or INTERRUPTED. @throws what the code throws */
  async run(prepared: Prepared): Promise<unknown> {
    const { script, text, file, isAsync, hasLoop, shadowed, columnOf } = prepared
    const interrupted = Promise.withResolvers<symbol>()
    let timer: NodeJS.Timeout | undefined
    let isInterrupted = false
    for (const name of shadowed) shadows.declare(name)
    for (const use of prepared.globalUses) shadows.recordGlobalUse(use)
    recordAssignments(prepared.assignments)
    registerCell(file, () => text)
    registerColumnMap(file, columnOf)
    provideRuntime(value => {
      if (!isInterrupted) return value
      interrupted.resolve(INTERRUPTED)
      throw new Interrupted()
    })
    this.#interrupt = graceMs => {
      isInterrupted = true
      clearTimeout(timer)
      timer = setTimeout(() => interrupted.resolve(INTERRUPTED), graceMs)
    }
    try {
      const result =
        hasLoop || this.#terminal === undefined
          ? this.#runInterruptibly(script)
          : script.runInThisContext({ displayErrors: false })
      const settled = await Promise.race([Promise.resolve(result), interrupted.promise])
      if (settled === INTERRUPTED || !isAsync) return settled
      const value = (settled as { value?: unknown } | undefined)?.value
      return await Promise.race([Promise.resolve(value), interrupted.promise])
    } catch (error) {
      // A syntax error in an imported file is shown with its location.
      throw asSyntaxError(error) ?? error
    } finally {
      clearTimeout(timer)
      this.#interrupt = undefined
    }
  }

  /** Stops waiting for the running line: at once, or after `GRACE_MS`, so that it may end by itself. */
  interrupt(options: { atOnce: boolean }): void {
    this.#interrupt?.(options.atOnce ? 0 : GRACE_MS)
  }

  /**
   * Disables raw mode while a script with a loop runs: only SIGINT can break a loop, and in raw mode Ctrl-C raises
   * none. Cooked mode echoes type-ahead, so this is done only for loops.
   */
  #runInterruptibly(script: vm.Script): unknown {
    const raw = this.#terminal?.isTTY === true && this.#terminal.isRaw ? this.#terminal : undefined
    raw?.setRawMode(false)
    try {
      return script.runInThisContext({ displayErrors: false, breakOnSigint: true })
    } catch (error) {
      if (Reflect.get(Object(error), 'code') === 'ERR_SCRIPT_EXECUTION_INTERRUPTED') return INTERRUPTED
      throw error
    } finally {
      raw?.setRawMode(true)
    }
  }
}
