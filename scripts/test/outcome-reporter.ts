import { relative } from 'node:path'
import type { Reporter, TestCase, TestModule, Vitest } from 'vitest/node'
import { z } from 'zod'
import { appendFailure, appendOutcome } from './outcomes.ts'

const errorInFile = z.object({ VITEST_TEST_PATH: z.string(), message: z.string().default('') })

/** Appends each file's outcome to the log `SHOAL_OUTCOMES`, and prints failures at once. vitest prints them at the end. */
export default class OutcomeReporter implements Reporter {
  readonly #log = process.env['SHOAL_OUTCOMES']!
  #vitest: Vitest | undefined

  onInit(vitest: Vitest): void {
    this.#vitest = vitest
  }

  onTestCaseResult(test: TestCase): void {
    const { state, errors } = test.result()
    if (state !== 'failed') return
    for (const { stack, message, diff = '' } of errors)
      console.error(`FAILED ${test.module.relativeModuleId} > ${test.fullName}\n${stack ?? message}\n${diff}`)
  }

  onTestModuleEnd(module: TestModule): void {
    const file = module.relativeModuleId
    const suiteErrors = [module, ...module.children.allSuites()].flatMap(suite => suite.errors())
    const unhandled = this.#unhandledErrors().filter(error => error.VITEST_TEST_PATH === module.moduleId)
    const hasPassed = ['passed', 'skipped'].includes(module.state()) && unhandled.length === 0
    const { collectDuration, duration } = module.diagnostic()
    const seconds = Math.ceil((collectDuration + duration) / 1_000)
    appendOutcome(this.#log, file, { hasPassed, seconds })
    console.log(`${hasPassed ? 'passed' : 'FAILED'} ${file} (${seconds} s)`)
    for (const { stack, message } of suiteErrors) console.error(stack ?? message)
    for (const { message } of unhandled) console.error(`unhandled error: ${message}`)
  }

  /** An unhandled error can arrive after its file has ended. */
  onTestRunEnd(): void {
    for (const error of this.#unhandledErrors())
      appendFailure(this.#log, relative('.', error.VITEST_TEST_PATH))
  }

  #unhandledErrors(): z.infer<typeof errorInFile>[] {
    return this.#vitest!.state.getUnhandledErrors().flatMap(error => errorInFile.safeParse(error).data ?? [])
  }
}
